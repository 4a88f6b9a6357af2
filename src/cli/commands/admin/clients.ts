import type { ClientJson } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { byName, fittedTable } from './table.js'

export const clients: AdminCommand = {
  name: 'clients',
  group: 'Applications',
  summary: 'list the clients connected to the cluster',
  options: [{ flags: '-c, --context <name>', description: 'list only the clients of this context' }],
  example: 'clients',
  run: async (args, client) => {
    const listed = (await client.get<ClientJson[]>('/v1/components/clients'))
      .filter(({ context }) => context === (args.text('context') ?? context))
      .sort(byName(({ componentName, name, context }) => [componentName, name, context].join('\n')))
    if (client.isJson) return `${JSON.stringify(listed)}\n`
    return fittedTable([['Application', 'Client', 'Context', 'Node', 'Tags'], ...listed.map(rowOf)])
  }
}

function rowOf({ componentName, name, context, axonServerNode, tags }: ClientJson): string[] {
  const pairs = Object.entries(tags).map(tag => tag.join('='))
  return [componentName, name, context, axonServerNode, pairs.join(',')]
}
