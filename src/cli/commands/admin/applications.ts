import type { ApplicationJson } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { byName, table } from './table.js'

export const applications: AdminCommand = {
  name: 'applications',
  group: 'Applications',
  summary: 'list the registered applications and their roles',
  options: [],
  example: 'applications',
  run: (_args, client) =>
    client.list<ApplicationJson>('/v1/public/applications', listed =>
      table(
        [20, 60, 20],
        [
          ['Name', 'Description', 'Roles'],
          ...[...listed]
            .sort(byName(({ name }) => name))
            .map(({ name, description, roles }) => [
              name,
              description ?? '',
              roles.map(grant => `${grant.context}{${grant.roles.join(',')}}`).join(',')
            ])
        ]
      )
    )
}
