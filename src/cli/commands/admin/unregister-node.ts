import type { AdminCommand } from './admin-command.js'

export const unregisterNode: AdminCommand = {
  name: 'unregister-node',
  group: 'Cluster',
  summary: 'permanently remove a node from the cluster',
  description: 'Removes the node from every context first. This works even if the node is down.',
  options: [{ flags: '-n, --node <name>', description: 'name of the node to remove', isRequired: true }],
  example: 'unregister-node -n node-3',
  run: async (args, client) => {
    await client.change('DELETE', `/v1/cluster/${encodeURIComponent(args.required('node'))}`)
    return ''
  }
}
