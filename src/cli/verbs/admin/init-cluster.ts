import type { AdminCommand } from './admin-command.js'
import { parameters } from './members.js'

export const initCluster: AdminCommand = {
  name: 'init-cluster',
  group: 'Cluster',
  summary: 'start a new cluster with this node',
  description:
    'Creates the contexts _admin and default, which this node leads. Only the first node of a cluster needs this command; the others join with register-node. Repeating it changes nothing.',
  options: [
    { flags: '-c, --context <name>', description: 'create this context instead of default' },
    { flags: '--dcb', description: 'make it a DCB context, as Axon Framework 5 needs' }
  ],
  example: 'init-cluster -S http://node-1:8024',
  run: async (given, call) => {
    const context = given.text('context')
    await call.change(
      'POST',
      given.has('dcb')
        ? `/v2/cluster/init${parameters({ context, dcb: 'true' })}`
        : `/v1/context/init${parameters({ context })}`
    )
    return ''
  }
}
