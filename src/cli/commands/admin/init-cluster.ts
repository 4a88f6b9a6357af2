import type { AdminCommand } from './admin-command.js'
import { queryString } from './members.js'

export const initCluster: AdminCommand = {
  name: 'init-cluster',
  group: 'Cluster',
  summary: 'bootstrap a new cluster on this node',
  description:
    'Creates the contexts _admin and default, with this node as their leader. Run it only on the first node; the other nodes join with register-node. The command is idempotent.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context to create instead of default' },
    { flags: '--dcb', description: 'create a DCB context, which Axon Framework 5 requires' }
  ],
  example: 'init-cluster -S http://node-1:8024',
  run: async (args, client) => {
    const context = args.text('context')
    await client.change(
      'POST',
      args.has('dcb')
        ? `/v2/cluster/init${queryString({ context, dcb: 'true' })}`
        : `/v1/context/init${queryString({ context })}`
    )
    return ''
  }
}
