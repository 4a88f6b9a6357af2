import type { AdminCommand } from './admin-command.js'
import { queryString, ROLE_OPTION } from './members.js'

export const addNodeToContext: AdminCommand = {
  name: 'add-node-to-context',
  group: 'Context',
  summary: 'add a node to a context, or change its role',
  description:
    "The node joins the context's replication group, and therefore every context in that group. To change the role, run the command again with a different one.",
  options: [
    { flags: '-c, --context <name>', description: 'name of the context', isRequired: true },
    { flags: '-n, --node <name>', description: 'name of the node', isRequired: true },
    ROLE_OPTION
  ],
  example: 'add-node-to-context -c orders -n node-3 -r MESSAGING_ONLY',
  run: async (args, client) => {
    const [where, node] = [args.required('context'), args.required('node')].map(encodeURIComponent)
    const path = `/v1/context/${where}/${node}`
    return `${await client.change('POST', path + queryString({ role: args.text('role') }))}\n`
  }
}
