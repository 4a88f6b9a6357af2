import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'

export const convertContext: AdminCommand = {
  name: 'convert-context',
  group: 'Context',
  summary: 'irreversibly convert a context to a DCB context, which Axon Framework 5 requires',
  description:
    'The context stays available, and keeps its events, tokens and snapshots. New aggregate events get their position as their sequence number, so sequence numbers will have gaps. Read docs/moving-to-framework-5.md first.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context', isRequired: true },
    YES_OPTION
  ],
  example: 'convert-context -c orders',
  run: async (args, client) => {
    const context = args.required('context')
    await confirmName(
      args,
      context,
      `Conversion to a DCB context cannot be undone. The sequence numbers of aggregates in ${context} will have gaps. Axon Framework 4 tolerates gaps, but its aggregate cache does so only from version 4.13.2. Clients that compute sequence numbers themselves will get conflicts.`
    )
    await client.change('PUT', `/v1/context/${encodeURIComponent(context)}/dcb`)
    return `Context ${context} is being converted to a DCB context. This cannot be undone.\nEach node serves DCB calls as soon as it has indexed the existing events; the metric myelin.dcb.index.behind shows how many remain.\n`
  }
}
