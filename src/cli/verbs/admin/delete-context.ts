import type { AdminCommand } from './admin-command.js'
import { PRESERVE_OPTION, preserving } from './members.js'

export const deleteContext: AdminCommand = {
  name: 'delete-context',
  group: 'Context',
  summary: 'remove a context with all its events',
  options: [{ flags: '-c, --context <name>', description: 'its name', isRequired: true }, PRESERVE_OPTION],
  example: 'delete-context -c orders',
  run: async (given, call) => {
    await call.change(
      'DELETE',
      `/v1/context/${encodeURIComponent(given.required('context'))}${preserving(given)}`
    )
    return ''
  }
}
