import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import { fateOfEvents, PRESERVE_OPTION, preserving } from './members.js'

export const deleteContext: AdminCommand = {
  name: 'delete-context',
  group: 'Context',
  summary: 'delete a context and all of its events',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context', isRequired: true },
    PRESERVE_OPTION,
    YES_OPTION
  ],
  example: 'delete-context -c orders',
  run: async (given, call) => {
    const name = given.required('context')
    await confirmName(given, name, `This deletes the context ${name}. ${fateOfEvents(given)}`)
    await call.change('DELETE', `/v1/context/${encodeURIComponent(name)}${preserving(given)}`)
    return ''
  }
}
