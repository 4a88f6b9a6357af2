import { explainMissingRoute } from '../../../../src/cli/commands/admin/admin-client.js'

/** A `catch` handler that turns the error for a missing route into one that names this add-on. It rethrows any other error. */
export const explainNotLoaded = explainMissingRoute(
  'The node has not loaded the add-on backup. Add it to myelin.plugins on that node'
)
