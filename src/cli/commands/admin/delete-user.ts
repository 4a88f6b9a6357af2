import type { AdminCommand } from './admin-command.js'

export const deleteUser: AdminCommand = {
  name: 'delete-user',
  group: 'Users',
  summary: 'delete a user',
  options: [{ flags: '-u, --username <name>', description: 'name of the user', isRequired: true }],
  example: 'delete-user -u ann',
  run: async (args, client) => {
    await client.change('DELETE', `/v1/users/${encodeURIComponent(args.required('username'))}`)
    return ''
  }
}
