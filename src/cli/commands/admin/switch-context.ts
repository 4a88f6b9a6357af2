import type { SwitchOverBody, SwitchOverReport } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { counted } from '../../progress.js'
import { explainMissingRoute } from './admin-client.js'
import { CONTEXT_OPTION } from './members.js'
import { confirmName } from './prompts.js'
import { autoWidthTable } from './table.js'

export const switchContext: AdminCommand = {
  name: 'switch-context',
  summary: 'put a copy in the place of its source, and keep the source under another name',
  description:
    'The copy gets the name and the properties of the source, and is armed. The source is disarmed. The command is safe to interrupt and to repeat; to undo it, switch to the kept source. See docs/how-to/recover-to-a-point-in-time.md.',
  options: [
    CONTEXT_OPTION,
    { flags: '--to <name>', description: 'name of the copy', isRequired: true },
    {
      flags: '--keep-as <name>',
      description: 'new name of the source (default: its name, followed by -replaced)'
    },
    {
      flags: '--consumers-reset',
      description: 'confirm that the event processors and persistent streams beyond the cut are reset'
    },
    { flags: '--dry-run', description: 'only check the contexts, and list the consumers beyond the cut' }
  ],
  example: 'switch-context -c default --to recovered --dry-run',
  confirmation: () => 'after-preview',
  async run(args, server, warn) {
    const [context, to] = [args.required('context'), args.required('to')]
    const consumersReset = args.has('consumers-reset')
    const send = (fields: Omit<SwitchOverBody, 'to'>) =>
      server
        .post<SwitchOverReport>(`/internal/context/${encodeURIComponent(context)}/switch-over`, {
          to,
          ...fields
        })
        .catch(
          explainMissingRoute(
            'Nothing was changed, because the node runs an earlier release. Upgrade all nodes'
          )
        )
    const plan = await send({
      ...(args.isGiven('keep-as') && { keepAs: args.required('keep-as') }),
      dryRun: true
    })
    const preview = describePlan(context, to, plan)
    if (args.has('dry-run'))
      return server.isJson ? `${JSON.stringify(plan)}\n` : `${preview}\nNothing was changed.\n`
    warn(preview)
    if (plan.processors.length + plan.streams.length > 0 && !consumersReset)
      throw new Error(
        'Nothing was changed. Once these consumers are stopped and reset, add --consumers-reset'
      )
    await confirmName(args, context, '')
    const report = await send({ keepAs: plan.keptAs, consumersReset })
    if (server.isJson) return `${JSON.stringify(report)}\n`
    return [
      `Context ${context} now has the events of ${to}. Its former events are in ${report.keptAs}, which is disarmed.`,
      `To undo this: myelin switch-context -c ${context} --to ${report.keptAs}\n`
    ].join('\n')
  }
}

function describePlan(context: string, to: string, plan: SwitchOverReport): string {
  const { cut = 0, excludedEvents = 0, keptAs, processors, streams, processes } = plan
  if (plan.isRepeated) return `The switch-over to ${to} has been ordered already.`
  const consumers = [
    ...processors.map(({ name, application, position = 'unknown' }) => [
      name,
      `event processor of ${application}`,
      position
    ]),
    ...streams.map(({ name, position }) => [name, 'persistent stream', position])
  ]
  return [
    `The cut is at position ${cut}. ${context} has ${counted(excludedEvents, 'later event')}, and is kept as ${keptAs}.`,
    consumers.length > 0 &&
      [
        'These consumers may have read beyond the cut:',
        autoWidthTable([['Name', 'Kind', 'Last known position'], ...consumers]).trimEnd(),
        'An event processor skips new events unless you reset its token. A stream continues at the cut, but its consumer keeps what it has built.'
      ].join('\n'),
    excludedEvents > 0 &&
      'A reader that is no event processor, or that has run for only a few seconds, is never listed. Reset it too.',
    processes.length > 0 && `These processes take up what was pending at the cut: ${processes.join(', ')}.`,
    plan.lacksErasures &&
      `Warning: ${context} has had erasures or shreds since ${to} was copied. Unless you have repeated them there, the data returns; see "myelin erasures -c ${context}".`,
    plan.deletesByAge && `Warning: ${context} deletes expired events, and the copy will do so too.`
  ]
    .filter(Boolean)
    .join('\n')
}
