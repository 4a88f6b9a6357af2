import { randomInt } from 'node:crypto'
import { formatCount, type Progress } from '../../../src/cli/progress.js'
import { ClassicTag, LastFields } from '../../../src/wire/index.js'
import { describeDivergence, findForeignEvent } from './compare.js'
import { printable } from './cut.js'
import type { EncryptionCheck } from './encryption-check.js'
import { type EventLog, type LogEvent, readAll, type TokenRange } from './event-log.js'

/** An import never appends after a foreign event, so the last events tell whether it can resume. The verification compares the rest. */
const COMPARED_EVENTS = 100
const PROBLEMS_MAX = 10

export interface Preflight {
  /** The events that the source and the target both have already. */
  readonly existing: TokenRange
  /** The number of events whose sequence numbers are checked only when they are stored. */
  readonly uncheckedEvents: number
}

/** With 12 bytes per slot, the table takes at most 96 MiB. */
const SLOTS_MAX = 2 ** 23
const LOAD_MAX = 0.75
const SLOT_WORDS = 3

/**
 * Checks that the events in `range` can be copied to the same tokens of the target, and throws if not. Writes nothing.
 *
 * @param target Undefined if the context does not exist yet.
 */
export async function preflight(
  source: EventLog,
  range: TokenRange,
  target: EventLog | undefined,
  progress: Progress,
  encryption?: EncryptionCheck
): Promise<Preflight> {
  const stored = (await target?.range()) ?? { from: 0, to: 0 }
  if (stored.to < range.from)
    throw new Error(
      `The events cannot keep their tokens: ${source.name} starts at token ${range.from}, but the next token of the target is ${stored.to}. Import the earlier events first. If they are gone, import an exported file with --renumber, without the aggregates that have lost events. Projections then need new tokens, and cannot be rebuilt from the events that are gone`
    )
  const existing = { from: Math.max(range.from, stored.from), to: stored.to }
  await encryption?.checkSnapshotsAndSchedules()
  if (target !== undefined && stored.to > 0) {
    await checkResumable(source, target, existing)
    return { existing, uncheckedEvents: 0 }
  }
  // Reading an event in full shows whether the source gives its tags.
  await readAll(source, { from: 0, to: Math.min(1, range.to) })
  return { existing, uncheckedEvents: await checkEvents(source, range, progress, encryption) }
}

async function checkResumable(source: EventLog, target: EventLog, { from, to }: TokenRange): Promise<void> {
  const token =
    (await findForeignEvent(source, target, { from, to: Math.min(to, from + COMPARED_EVENTS) })) ??
    (await findForeignEvent(source, target, { from: Math.max(from, to - COMPARED_EVENTS), to }))
  if (token !== undefined)
    throw new Error(
      `The target, ${target.name}, has other events: its event ${token} is not that of ${source.name}. ${await describeDivergence(source, target, token)}`
    )
}

async function checkEvents(
  source: EventLog,
  range: TokenRange,
  progress: Progress,
  encryption: EncryptionCheck | undefined
): Promise<number> {
  const check = new SequenceCheck(source.isDcb, range.to)
  const problems: string[] = []
  let count = 0
  for await (const events of source.skim(range)) {
    await encryption?.checkEvents(events)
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

/**
 * Finds the events whose sequence numbers Myelin would refuse, given all events from token 0 on. An aggregate's numbers must be consecutive
 * and start at 0. In a DCB context, they may instead equal the tokens from some point on (ADR 21).
 */
export class SequenceCheck {
  /** The number of events that were not checked, because their aggregates did not fit in the table. */
  uncheckedEvents = 0
  /** An open-addressing hash table. A slot has the 64-bit hash of an aggregate identifier, and its next sequence number, or 0 if it is free. */
  readonly #table: Uint32Array
  readonly #slots: number
  #freeSlots: number
  /** Random, so that a hash collision would not recur. */
  readonly #seeds = [randomInt(2 ** 32), randomInt(2 ** 32)] as const
  #isConsecutive = true

  constructor(
    private readonly isDcb: boolean,
    events: number,
    slotsMax = SLOTS_MAX
  ) {
    this.#slots = Math.min(slotsMax, Math.ceil(events / LOAD_MAX) + 2)
    this.#freeSlots = Math.floor(this.#slots * LOAD_MAX)
    this.#table = new Uint32Array(this.#slots * SLOT_WORDS)
  }

  /** Checks the next event, and returns its problem if it has one. */
  add({ token, api, bytes }: LogEvent): string | undefined {
    if (api === 'dcb') this.#isConsecutive = false
    const fields = new LastFields(bytes)
    if (api === 'dcb' || fields.bytes(ClassicTag.type).length === 0) return undefined
    const sequence = fields.int64(ClassicTag.sequence)
    const expected = this.#isConsecutive
      ? this.#advance(fields.bytes(ClassicTag.aggregateId), sequence)
      : token
    if (sequence === expected) return undefined
    if (this.isDcb && sequence === token) {
      this.#isConsecutive = false
      return undefined
    }
    const id = printable(fields.text(ClassicTag.aggregateId))
    return `token ${token}: aggregate ${id} has the sequence number ${sequence}, but ${expected} comes next`
  }

  /** Records an aggregate's sequence number, and returns the one that was expected. */
  #advance(id: Buffer, sequence: number): number {
    const table = this.#table
    const [high, low] = [hash(id, this.#seeds[0], 0x85ebca6b), hash(id, this.#seeds[1], 0xc2b2ae35)]
    let at = (low % this.#slots) * SLOT_WORDS
    while (table[at + 2] !== 0 && (table[at] !== high || table[at + 1] !== low))
      at = (at + SLOT_WORDS) % table.length
    const expected = table[at + 2]!
    if (expected === 0 && this.#freeSlots === 0) {
      this.uncheckedEvents++
      return sequence
    }
    if (expected === 0) this.#freeSlots--
    table[at] = high
    table[at + 1] = low
    table[at + 2] = Math.min(2 ** 32 - 1, Math.max(1, sequence + 1))
    return expected
  }
}

function hash(bytes: Buffer, seed: number, multiplier: number): number {
  let state = seed
  for (let i = 0; i < bytes.length; i++) {
    state = Math.imul(state ^ bytes[i]!, multiplier)
    state ^= state >>> 15
  }
  return Math.imul(state ^ bytes.length, multiplier) >>> 0
}
