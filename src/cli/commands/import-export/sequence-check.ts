import { randomInt } from 'node:crypto'
import { ClassicTag, LastFields } from '../../../wire/index.js'
import { printable } from './cut.js'
import type { LogEvent } from './event-log.js'

/** With 12 bytes per slot, the table takes at most 96 MiB. */
const SLOTS_MAX = 2 ** 23
const LOAD_MAX = 0.75
const SLOT_WORDS = 3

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
