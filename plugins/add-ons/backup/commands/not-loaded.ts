import { explainMissingRoute } from '../../../../src/cli/commands/admin/admin-client.js'

/** Handles the error of a command's first request. */
export const explainNotLoaded = explainMissingRoute(
  'The node has not loaded the add-on backup. Add it to myelin.plugins on that node'
)
