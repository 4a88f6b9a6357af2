import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'
import { describeEventDeletion, PRESERVE_OPTION, preserveQuery } from './members.js'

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
  run: async (args, client) => {
    const name = args.required('context')
    await confirmName(args, name, `This deletes the context ${name}. ${describeEventDeletion(args)}`)
    await client.change('DELETE', `/v1/context/${encodeURIComponent(name)}${preserveQuery(args)}`)
    return ''
  }
}
