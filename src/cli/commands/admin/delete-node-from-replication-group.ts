import type { AdminCommand } from './admin-command.js'
import { PRESERVE_OPTION, preserveQuery } from './members.js'

export const deleteNodeFromReplicationGroup: AdminCommand = {
  name: 'delete-node-from-replication-group',
  group: 'Replication group',
  summary: 'remove a node from a replication group',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    { flags: '-n, --node <name>', description: 'name of the node', isRequired: true },
    PRESERVE_OPTION
  ],
  example: 'delete-node-from-replication-group -g sales -n node-3',
  run: async (args, client) => {
    const [where, node] = [args.required('replication-group'), args.required('node')].map(encodeURIComponent)
    const path = `/v1/replicationgroups/${where}/${node}`
    await client.change('DELETE', path + preserveQuery(args))
    return ''
  }
}
