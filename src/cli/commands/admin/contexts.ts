import type { ContextJson } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { byName, formatMembers, table } from './table.js'

export const contexts: AdminCommand = {
  name: 'contexts',
  group: 'Context',
  summary: 'list the contexts with their leaders and members',
  options: [],
  example: 'contexts',
  run: (_args, client) =>
    client.list<ContextJson>('/v1/public/context', listed =>
      table(
        [20, 20, 20, 60],
        [
          ['Name', 'Leader', 'Replication Group', 'Members'],
          ...[...listed]
            .sort(byName(({ context }) => context))
            .map(context => [
              context.context,
              context.leader,
              context.replicationGroup,
              formatMembers(context)
            ])
        ]
      )
    )
}
