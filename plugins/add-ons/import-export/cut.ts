import { type ParsedArguments, parseTimeOrAge, UsageError } from '../../../src/cli/options.js'
import { ClassicTag, DcbTag, LastFields, readEventContent } from '../../../src/wire/index.js'
import { classicView, type EventLog, type LogEvent, readAll, type TokenRange } from './event-log.js'

/** The value of `--since` or `--until`. */
export type Cut = { readonly option: 'since' | 'until' } & (
  | { readonly token: number }
  | { readonly instantMs: number }
)

const SHOWN_EVENTS = 5

export function parseCut(args: ParsedArguments, option: Cut['option']): Cut | undefined {
  if (!args.isGiven(option)) return undefined
  const text = args.required(option)
  if (/^\d{1,15}$/.test(text)) return { option, token: Number(text) }
  const instantMs = parseTimeOrAge(text)
  if (instantMs !== undefined) return { option, instantMs }
  throw new UsageError(
    `--${option} must be a token, or a time with its zone such as 2026-03-01T14:30:00Z or 2026-03-01T15:30+01:00, or an age such as 1h, not "${text}"`
  )
}

/** Returns the first token after the cut. Both options include the token or the time that they name. */
export async function locateCut(log: EventLog, { from, to }: TokenRange, cut: Cut): Promise<number> {
  const included = cut.option === 'until' ? 1 : 0
  if ('token' in cut) {
    if (cut.token >= from && cut.token + included <= to) return cut.token + included
    const tokens = from < to ? `the tokens ${from} to ${to - 1}` : 'no events'
    throw new Error(`--${cut.option} ${cut.token} is outside ${log.name}, which has ${tokens}`)
  }
  const instantMs = cut.instantMs + included
  for await (const batch of log.read({ from: Math.max(from, await log.seek(instantMs)), to })) {
    const found = batch.find(event => timestampOf(event) >= instantMs)
    if (found !== undefined) return found.token
  }
  return to
}

/** Lists the events on both sides of a cut, so that the user can tell whether it splits a transaction. */
export async function describeCut(log: EventLog, { from, to }: TokenRange, end: number): Promise<string[]> {
  if (end === to) return ['No event comes after the cut.']
  const events = await readAll(log, {
    from: Math.max(from, end - SHOWN_EVENTS),
    to: Math.min(to, end + SHOWN_EVENTS)
  })
  return [
    ...events.filter(({ token }) => token < end).map(describeEvent),
    `  ---- the cut: the events from token ${end} on are left out ----`,
    ...events.filter(({ token }) => token >= end).map(describeEvent),
    'Warning: the protocol has no transaction boundaries, so this cut may split a transaction. If the events on both sides belong together, choose another token.'
  ]
}

/** Returns an indented line with the token, time, type, and aggregate or tags of an event. */
export function describeEvent(event: LogEvent): string {
  const { aggregateType, aggregateIdentifier, aggregateSequenceNumber, payload } = readEventContent(
    classicView(event)
  ).event
  const time = new Date(timestampOf(event))
  const subject =
    event.tags?.map(({ key, value }) => `${key}=${value}`).join(', ') ??
    (aggregateType && `${aggregateType} ${aggregateIdentifier} #${aggregateSequenceNumber}`)
  const columns = [
    event.token,
    Number.isNaN(time.getTime()) ? timestampOf(event) : time.toISOString(),
    payload?.type,
    subject
  ]
  return `  ${printable(columns.join('  ').trimEnd())}`
}

/** Makes stored text safe for a terminal. */
export function printable(text: string): string {
  return text.slice(0, 200).replace(/\p{Cc}/gu, '?')
}

function timestampOf({ api, bytes }: LogEvent): number {
  return new LastFields(bytes).int64(api === 'aggregate' ? ClassicTag.timestamp : DcbTag.timestamp)
}
