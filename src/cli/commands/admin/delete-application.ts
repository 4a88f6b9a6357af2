import type { AdminCommand } from './admin-command.js'

export const deleteApplication: AdminCommand = {
  name: 'delete-application',
  group: 'Applications',
  summary: 'delete an application and revoke its token',
  description: "The application's open streams are closed immediately.",
  options: [{ flags: '-a, --application <name>', description: 'name of the application', isRequired: true }],
  example: 'delete-application -a shop',
  run: async (args, client) => {
    await client.change('DELETE', `/v1/applications/${encodeURIComponent(args.required('application'))}`)
    return ''
  }
}
