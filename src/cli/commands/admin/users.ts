import type { UserJson } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { byName, table } from './table.js'

export const users: AdminCommand = {
  name: 'users',
  group: 'Users',
  summary: 'list the users (with -o json, including their roles)',
  options: [],
  example: 'users',
  run: (_args, client) =>
    client.list<UserJson>('/v1/public/users', listed =>
      table(
        [60],
        [['Name'], ...[...listed].sort(byName(({ userName }) => userName)).map(({ userName }) => [userName])]
      )
    )
}
