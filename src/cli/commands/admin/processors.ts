import type { ProcessorJson } from '../../../api/index.js'
import { escapeLine, shellQuote } from '../../../kernel/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { type ParsedArguments, UsageError } from '../../options.js'
import type { AdminClient } from './admin-client.js'
import { autoWidthTable, byName, timeColumns } from './table.js'

const LISTS: readonly string[] = ['list', 'segments']
const CHANGES: readonly string[] = ['start', 'pause', 'split', 'merge', 'move', 'dismiss']
const ACTIONS = [...LISTS, 'wait', ...CHANGES]
/** How long the response to a wait may take after its timeout. */
const RESPONSE_MS_MAX = 5000

export const processors: AdminCommand = {
  name: 'processors',
  summary:
    'list event processors and their lag, or wait for, start, pause, split, merge, move or dismiss one',
  description:
    'The lag is the number of events from the first one that the slowest segment has yet to handle. "processors wait NAME" returns once the processor has handled all events that are stored now, and fails at the timeout. "processors segments [NAME]" lists the individual segments. "processors dismiss NAME" forgets a processor that no longer has an instance. The other actions send an instruction to the clients: "processors start NAME", "pause NAME", "split NAME" (splits the largest segment), "merge NAME" (merges the smallest) and "move NAME".',
  operands: {
    usage: '[action-and-name...]',
    description: `one of ${ACTIONS.join(', ')}, followed by the name of a processor (default: list)`,
    choices: ACTIONS
  },
  options: [
    { flags: '-c, --context <name>', description: 'select only processors in this context' },
    { flags: '--token-store <id>', description: 'select only processors that use this token store' },
    { flags: '--segment <number>', description: 'the segment to move' },
    { flags: '--to <client>', description: 'the client to move the segment to' },
    { flags: '--stream', description: 'wait for the persistent stream NAME instead of a processor' },
    { flags: '--position <number>', description: 'wait only for the events before this position' },
    {
      flags: '--events <names>',
      description:
        'the events that the awaited Axon Framework 5 processor handles (default: those of its rule)'
    },
    { flags: '--timeout <duration>', description: 'how long to wait, at most 1h (default: 30s)' }
  ],
  example: 'processors move orders --segment 1 --to 2@shop',
  run: async (args, client) => {
    const [action = 'list', name, ...rest] = args.operands
    const isChange = CHANGES.includes(action)
    if (rest.length > 0 || (isChange || action === 'wait' ? name === undefined : !LISTS.includes(action)))
      throw new UsageError(
        `expected "processors ${LISTS.join('|')} [NAME]" or "processors wait|${CHANGES.join('|')} NAME"`
      )
    if (action === 'wait') return wait(name!, args, client)
    const found = (await client.get<ProcessorJson[]>('/internal/processors'))
      .filter(
        processor =>
          matches(name, processor.name) &&
          matches(args.text('context'), processor.context) &&
          matches(args.text('token-store'), processor.tokenStoreIdentifier)
      )
      .sort(byName(processor => `${processor.context}\n${processor.name}`))
    if (name !== undefined && found.length === 0)
      throw new Error(`there is no matching processor named ${name}; run "myelin processors" to list them`)
    if (action === 'dismiss') return dismiss(found, client)
    const running = found.filter(({ isAbsent }) => !isAbsent)
    if (isChange) return change(requireSingle(running.length > 0 ? running : found), args, client)
    const listed = found.map(withLag)
    if (client.isJson) return `${JSON.stringify(listed)}\n`
    return action === 'segments' ? segmentTable(listed) : processorTable(listed)
  }
}

type LaggingProcessor = ReturnType<typeof withLag>

function matches(filter: string | undefined, value: string | undefined): boolean {
  return filter === undefined || filter === value
}

function requireSingle(found: readonly ProcessorJson[]): ProcessorJson {
  if (found.length === 1) return found[0]!
  const choices = found.map(
    ({ context, tokenStoreIdentifier = '' }) =>
      `-c ${context} --token-store ${shellQuote(escapeLine(tokenStoreIdentifier))}`
  )
  throw new Error(
    `${found.length} processors have this name, so nothing was changed; add ${choices.join(' or ')}`
  )
}

async function change(
  { name, context, components, tokenStoreIdentifier = '' }: ProcessorJson,
  args: ParsedArguments,
  client: AdminClient
): Promise<string> {
  const action = args.operands[0]!
  const query = new URLSearchParams({ context, tokenStoreIdentifier })
  const steps = [components[0] || '-', 'processors', name]
  if (action !== 'start' && action !== 'pause') steps.push('segments')
  if (action === 'move') {
    steps.push(args.required('segment'))
    query.set('target', args.required('to'))
  }
  const message = await client.change(
    'PATCH',
    `/v1/components/${steps.map(encodeURIComponent).join('/')}/${action}?${query}`
  )
  return `${client.isJson ? message : escapeLine(message)}\n`
}

async function dismiss(found: readonly ProcessorJson[], client: AdminClient): Promise<string> {
  const { name } = found[0]!
  const contexts = [...new Set(found.filter(({ isAbsent }) => isAbsent).map(({ context }) => context))]
  if (contexts.length === 0)
    throw new Error(`${name} still has an instance, so it cannot be dismissed; stop its application first`)
  if (contexts.length > 1)
    throw new Error(
      `${contexts.length} contexts have this processor, so nothing was changed; add -c ${contexts.join(' or -c ')}`
    )
  const query = new URLSearchParams({ context: contexts[0]! })
  await client.change('DELETE', `/internal/absent-processors/${encodeURIComponent(name)}?${query}`)
  return client.isJson ? '{}\n' : `Dismissed processor ${escapeLine(name)}\n`
}

async function wait(name: string, args: ParsedArguments, client: AdminClient): Promise<string> {
  const timeoutMs = args.durationMs('timeout') ?? 30_000
  const query = new URLSearchParams({
    kind: args.has('stream') ? 'stream' : 'processor',
    timeoutMs: String(timeoutMs)
  })
  for (const option of ['context', 'position', 'events'])
    if (args.isGiven(option)) query.set(option, args.required(option))
  const path = `/internal/processors/${encodeURIComponent(name)}/wait?${query}`
  const result = await client.get<{ position: number }>(path, timeoutMs + RESPONSE_MS_MAX)
  return `${client.isJson ? JSON.stringify(result) : `${name} has reached position ${result.position}`}\n`
}

function processorTable(processors: readonly LaggingProcessor[]): string {
  return autoWidthTable([
    ['Processor', 'Context', 'Application', 'State', 'Segments', 'Lag', 'Behind', 'Advanced', 'Warnings'],
    ...processors.map(processor => [
      processor.name,
      processor.context,
      processor.components.join(','),
      stateOf(processor),
      processor.trackers.length,
      processor.lag ?? (processor.isStreaming ? 'unknown' : '-'),
      ...timeColumns(processor),
      processor.warnings.map(({ message }) => message).join('; ')
    ])
  ])
}

function segmentTable(processors: readonly LaggingProcessor[]): string {
  return autoWidthTable([
    ['Processor', 'Context', 'Segment', 'Share', 'Client', 'Position', 'Lag', 'State'],
    ...processors.flatMap(({ name, context, trackers }) =>
      trackers.map(segment => [
        name,
        context,
        segment.segmentId,
        `1/${segment.onePartOf}`,
        segment.clientId,
        segment.tokenPosition,
        segment.lag ?? 'unknown',
        segment.errorState || (segment.replaying ? 'replaying' : 'running')
      ])
    )
  ])
}

/** In the JSON output, an unknown lag is null. */
function withLag(processor: ProcessorJson) {
  const trackers = (processor.trackers ?? []).map(segment => ({ ...segment, lag: segment.lag ?? null }))
  return { ...processor, trackers, lag: processor.lag ?? null }
}

function stateOf({ mode, canPause, canPlay, trackers, isStalled, isAbsent }: LaggingProcessor): string {
  if (isAbsent) return 'no instance'
  if (canPause === undefined) return mode.toLowerCase()
  if (trackers.some(({ errorState }) => errorState !== '')) return 'error'
  if (isStalled) return 'stalled'
  if (!canPause) return 'paused'
  return canPlay ? 'partially paused' : 'running'
}
