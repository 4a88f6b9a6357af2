import type { SaveUserBody, UserJson } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { warnOfUnscopedRoles } from './applications.js'
import { promptForPassword } from './prompts.js'
import { sortedTable } from './table.js'

/** The commands that manage users. */
export const userCommands: readonly AdminCommand[] = [
  {
    name: 'register-user',
    summary: 'create a user, or change the password or roles of an existing user',
    description: 'Prompts for the password unless -p or --no-password is given.',
    options: [
      { flags: '-u, --username <name>', description: 'name of the user', isRequired: true },
      {
        flags: '-r, --roles <list...>',
        description: 'comma-separated roles, each as ROLE@context, or as ROLE for all contexts'
      },
      {
        flags: '-p, --password <text>',
        description: 'the password (visible to other users of this machine in the process list)'
      },
      {
        flags: '--no-password',
        description:
          'do not set a password: an existing user keeps the current one, and a new user cannot log in'
      }
    ],
    example: 'register-user -u ann -r ADMIN --no-password',
    run: async (args, client, warn) => {
      const userName = args.required('username')
      const password = args.has('no-password') ? null : (args.text('password') ?? (await promptForPassword()))
      const roles = args.list('roles')
      await client.change<SaveUserBody>('POST', '/v1/users', {
        userName,
        password,
        roles: roles.length === 0 ? null : roles
      })
      warnOfUnscopedRoles(roles, warn)
    }
  },
  {
    name: 'users',
    summary: 'list the users (with -o json, including their roles)',
    run: (_args, client) =>
      client.list<UserJson>('/v1/public/users', listed =>
        sortedTable(
          { Name: 60 },
          listed.map(({ userName }) => [userName])
        )
      )
  },
  {
    name: 'delete-user',
    summary: 'delete a user',
    options: [{ flags: '-u, --username <name>', description: 'name of the user', isRequired: true }],
    example: 'delete-user -u ann',
    run: async (args, client) => {
      await client.change('DELETE', `/v1/users/${encodeURIComponent(args.required('username'))}`)
    }
  }
]
