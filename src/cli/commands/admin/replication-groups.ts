import type { GroupJson } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { byName, formatMembers, table } from './table.js'

export const replicationGroups: AdminCommand = {
  name: 'replication-groups',
  group: 'Replication group',
  summary: 'list the replication groups with their leaders and members',
  options: [],
  example: 'replication-groups',
  run: (_args, client) =>
    client.list<GroupJson>('/v1/public/replicationgroups', groups =>
      table(
        [20, 20, 60],
        [
          ['Name', 'Leader', 'Members'],
          ...[...groups]
            .sort(byName(({ name }) => name))
            .map(group => [group.name, group.leader, formatMembers(group)])
        ]
      )
    )
}
