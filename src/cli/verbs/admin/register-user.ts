import type { SaveUserBody } from '../../../api/index.js'
import type { AdminCommand } from './admin-command.js'
import { askPassword } from './ask-password.js'

export const registerUser: AdminCommand = {
  name: 'register-user',
  group: 'Users',
  summary: 'create a user, or change password or roles of an existing one',
  description: 'Asks for the password unless -p or --no-password is given.',
  options: [
    { flags: '-u, --username <name>', description: 'the name', isRequired: true },
    {
      flags: '-r, --roles <list...>',
      description: 'ROLE for all contexts or ROLE@context, joined by commas'
    },
    { flags: '-p, --password <text>', description: 'the password; other users of this machine can see it' },
    {
      flags: '--no-password',
      description: 'set no password: an existing user keeps the old one, and a new user cannot log in'
    }
  ],
  example: 'register-user -u ann -r ADMIN --no-password',
  run: async (given, call) => {
    const userName = given.required('username')
    const password = given.has('no-password') ? null : (given.text('password') ?? (await askPassword()))
    const roles = given.list('roles')
    await call.change<SaveUserBody>('POST', '/v1/users', {
      userName,
      password,
      roles: roles.length === 0 ? null : roles
    })
    return ''
  }
}
