import type { AdminCommand } from './admin-command.js'
import { confirmName, YES_OPTION } from './confirm-name.js'

export const convertContext: AdminCommand = {
  name: 'convert-context',
  group: 'Context',
  summary: 'turn a context into a DCB context, as Axon Framework 5 needs; there is no way back',
  description:
    'The context stays in use, and keeps its events, tokens and snapshots. New events of aggregates get their position as sequence number, so the numbers have gaps. Read docs/moving-to-framework-5.md first.',
  options: [{ flags: '-c, --context <name>', description: 'its name', isRequired: true }, YES_OPTION],
  example: 'convert-context -c orders',
  run: async (given, call) => {
    const context = given.required('context')
    await confirmName(
      given,
      context,
      `There is no way back from a DCB context. The sequence numbers of aggregates in ${context} will have gaps: Axon Framework 4 accepts that, but its aggregate cache only from 4.13.2 on, and clients that count by themselves get conflicts.`
    )
    await call.change('PUT', `/v1/context/${encodeURIComponent(context)}/dcb`)
    return `Context ${context} becomes a DCB context. There is no way back.\nEach node answers DCB calls as soon as it has indexed the events; the metric myelin.dcb.index.behind counts them down.\n`
  }
}
