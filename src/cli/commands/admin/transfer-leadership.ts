import type { AdminCommand } from './admin-command.js'
import { queryString } from './members.js'

export const transferLeadership: AdminCommand = {
  name: 'transfer-leadership',
  group: 'Replication group',
  summary: 'transfer the leadership of a replication group to another node',
  description: 'Useful before shutting down a machine, for example. Prints the new leader.',
  options: [
    {
      flags: '-g, --replication-group <name>',
      description: 'name of the replication group',
      isRequired: true
    },
    {
      flags: '-n, --node <name>',
      description: 'the primary node that should become leader (default: the best candidate)'
    }
  ],
  example: 'transfer-leadership -g default -n node-2',
  run: async (args, client) => {
    const group = encodeURIComponent(args.required('replication-group'))
    const path = `/v1/replicationgroups/${group}/transfer-leadership${queryString({ node: args.text('node') })}`
    return `${await client.change('POST', path)}\n`
  }
}
