import { formatCount, type Progress } from '../../progress.js'
import { findForeignEvent } from './event-copier.js'
import { type EventLog, readAll, type TokenRange } from './event-log.js'
import { SequenceCheck } from './sequence-check.js'

/** An import never appends after a foreign event, so the last events tell whether it can resume. The verification compares the rest. */
const COMPARED_EVENTS = 100
const PROBLEMS_MAX = 10

export interface Preflight {
  /** The events that the source and the target both have already. */
  readonly existing: TokenRange
  /** The number of events whose sequence numbers are checked only when they are stored. */
  readonly uncheckedEvents: number
}

/**
 * Checks that the events in `range` can be copied to the same tokens of the target, and throws if not. Writes nothing.
 *
 * @param target Undefined if the context does not exist yet.
 */
export async function preflight(
  source: EventLog,
  range: TokenRange,
  target: EventLog | undefined,
  progress: Progress
): Promise<Preflight> {
  const stored = (await target?.range()) ?? { from: 0, to: 0 }
  if (stored.to < range.from)
    throw new Error(
      `The events cannot keep their tokens: ${source.name} starts at token ${range.from}, but the next token of the target is ${stored.to}. Import the earlier events first. If they are gone, import an exported file with --renumber, without the aggregates that have lost events, and reset the projections`
    )
  const existing = { from: Math.max(range.from, stored.from), to: stored.to }
  if (target !== undefined && stored.to > 0) {
    await checkResumable(source, target, existing)
    return { existing, uncheckedEvents: 0 }
  }
  // Reading an event in full shows whether the source gives its tags.
  await readAll(source, { from: 0, to: Math.min(1, range.to) })
  return { existing, uncheckedEvents: await checkSequences(source, range, progress) }
}

async function checkResumable(source: EventLog, target: EventLog, { from, to }: TokenRange): Promise<void> {
  const token =
    (await findForeignEvent(source, target, { from, to: Math.min(to, from + COMPARED_EVENTS) })) ??
    (await findForeignEvent(source, target, { from: Math.max(from, to - COMPARED_EVENTS), to }))
  if (token !== undefined)
    throw new Error(
      `The target, ${target.name}, has other events: its event ${token} is not that of ${source.name}. Choose a new context with --into, or delete this one`
    )
}

async function checkSequences(source: EventLog, range: TokenRange, progress: Progress): Promise<number> {
  const check = new SequenceCheck(source.isDcb, range.to)
  const problems: string[] = []
  let count = 0
  for await (const events of source.skim(range)) {
    for (const event of events) {
      const problem = check.add(event)
      if (problem === undefined) continue
      const isComplete = !source.isDcb || event.tags !== undefined
      const [original] = isComplete
        ? [event]
        : await readAll(source, { from: event.token, to: event.token + 1 })
      if (original!.api === 'aggregate' && ++count <= PROBLEMS_MAX) problems.push(`\n  ${problem}`)
    }
    progress.update(events.at(-1)!.token + 1, range.to)
  }
  if (count === 0) return check.uncheckedEvents
  throw new Error(
    `${formatCount(count)} of the events of ${source.name} cannot keep their sequence numbers, because Myelin allows no gaps or duplicates:${problems.join('')}\nCorrect them in a file from "myelin export", and import that file`
  )
}
