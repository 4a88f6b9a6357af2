import type { AdminCommand } from './admin-command.js'
import { PRESERVE_OPTION, preserveQuery } from './members.js'

export const deleteNodeFromContext: AdminCommand = {
  name: 'delete-node-from-context',
  group: 'Context',
  summary: 'remove a node from a context',
  description: "The node leaves the context's replication group, and therefore every context in that group.",
  options: [
    { flags: '-c, --context <name>', description: 'name of the context', isRequired: true },
    { flags: '-n, --node <name>', description: 'name of the node', isRequired: true },
    PRESERVE_OPTION
  ],
  example: 'delete-node-from-context -c orders -n node-3',
  run: async (args, client) => {
    const [where, node] = [args.required('context'), args.required('node')].map(encodeURIComponent)
    const path = `/v1/context/${where}/${node}`
    await client.change('DELETE', path + preserveQuery(args))
    return ''
  }
}
