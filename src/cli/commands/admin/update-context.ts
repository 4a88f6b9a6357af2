import type { AdminCommand } from './admin-command.js'

export const updateContext: AdminCommand = {
  name: 'update-context',
  group: 'Context',
  summary: 'change the properties of a context',
  description:
    'Properties that you do not specify are left unchanged. Only event.retention-time, event.retention-deletes-last-copy and event.deleted-events have an effect; see "Retention" in docs/operations.md.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context', isRequired: true },
    { flags: '-prop, --property <key=value...>', description: 'the properties to set', isRequired: true }
  ],
  example: 'update-context -c orders -prop event.retention-time=30d',
  run: async (args, client, warn) => {
    const path = `/v1/context/${encodeURIComponent(args.required('context'))}`
    warn(await client.change('PATCH', path, args.map('property')))
    return ''
  }
}
