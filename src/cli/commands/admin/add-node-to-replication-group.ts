import type { AdminCommand } from './admin-command.js'
import { queryString, ROLE_OPTION } from './members.js'

export const addNodeToReplicationGroup: AdminCommand = {
  name: 'add-node-to-replication-group',
  group: 'Replication group',
  summary: 'add a node to a replication group, or change its role',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    { flags: '-n, --node <name>', description: 'name of the node', isRequired: true },
    ROLE_OPTION
  ],
  example: 'add-node-to-replication-group -g sales -n node-3',
  run: async (args, client) => {
    const [where, node] = [args.required('replication-group'), args.required('node')].map(encodeURIComponent)
    const path = `/v1/replicationgroups/${where}/${node}`
    return `${await client.change('POST', path + queryString({ role: args.text('role') }))}\n`
  }
}
