import { createHash } from 'node:crypto'
import type { Progress } from '../../../src/cli/progress.js'
import { rpcs } from '../../../src/client/index.js'
import { Appender, shrunkError, type Transaction, takeTransaction } from './append.js'
import { describeDivergence, findForeignEvent, isSameEvent, type Pair, readPairs } from './compare.js'
import { type CallError, isDenial, isRefusal } from './connection.js'
import {
  BATCH_EVENTS_MAX,
  type EventLog,
  encodeTags,
  type LogEvent,
  readAll,
  type Tag,
  type TokenRange
} from './event-log.js'
import type { ServerLog } from './server-log.js'

/**
 * Copies events to the same tokens of a target context, and verifies them. It keeps no state outside the target: every append is
 * conditional on the target's head, so an append of an earlier, killed run can at worst do this run's work for it.
 */
export class EventCopier {
  /** The number of events whose tags `verify` has changed in the target. */
  retaggedEvents = 0
  /** The target's head, as far as this run knows. */
  #head: number
  #verified: TokenRange
  readonly #digest = createHash('sha256')
  readonly #appender: Appender
  #eventsMax = BATCH_EVENTS_MAX

  /** @param existing The events that the target already has. Those that the source lacks are left out of the verification. */
  constructor(
    private readonly source: EventLog,
    private readonly target: ServerLog,
    existing: TokenRange,
    warn: (text: string) => void,
    /** Rejects if a batch must not be stored. */
    private readonly check: { checkEvents(events: readonly LogEvent[]): Promise<void> } | undefined
  ) {
    this.#appender = new Appender(target.connection, warn)
    this.#head = existing.to
    this.#verified = { from: existing.from, to: existing.from }
  }

  get verified(): TokenRange {
    return this.#verified
  }

  /** The SHA-256 digest of the verified events and their tags, in hexadecimal. */
  get digest(): string {
    return this.#digest.copy().digest('hex')
  }

  /** Copies the events before token `end`. */
  async copy(end: number, progress?: Progress): Promise<void> {
    progress?.update(this.#head, end)
    const { source } = this
    const verifiesAtOnce = await source.isCostlyToRead?.()
    // The next batch is read while the target stores this one.
    let storing = Promise.resolve()
    try {
      for await (const events of source.read({ from: this.#head, to: end })) {
        await storing
        progress?.update(this.#head, end)
        storing = this.#store(events)
        if (verifiesAtOnce) storing = storing.then(() => this.#readBack(events))
        storing.catch(() => {})
      }
    } finally {
      await storing
    }
  }

  /**
   * Throws if the source no longer lines up with the copy, because it was recreated or restored, or has deleted events before they were
   * copied.
   *
   * @param stored The tokens that the source has now.
   */
  async checkContinuity(stored: TokenRange): Promise<void> {
    const { from, to } = this.#verified
    if (stored.from > to)
      throw new Error(
        `Retention has deleted the events from token ${to} on in ${this.source.name} before they were copied, so the copy cannot be completed. Do not switch over`
      )
    const last = { from: Math.max(from, stored.from, to - 1), to }
    if (stored.to >= to && (await findForeignEvent(this.source, this.target, last)) === undefined) return
    throw await this.#divergedError(
      to - 1,
      `Event ${to - 1} has changed in ${this.source.name} since it was copied, or is gone. The context may have been restored or recreated`
    )
  }

  /** Compares the events that this run has not verified yet, and throws if they differ or if the target has any others. */
  async verify(progress?: Progress): Promise<void> {
    await this.#checkHead()
    const { from } = this.#verified
    const to = this.#head
    for await (const pairs of readPairs(this.source, this.target, { from: this.#verified.to, to })) {
      await this.#verifyPairs(pairs)
      progress?.update(this.#verified.to - from, to - from)
    }
    await this.#checkHead()
  }

  /** Verifies a batch that has just been stored, unless earlier events still await `verify`. */
  async #readBack(events: readonly LogEvent[]): Promise<void> {
    const from = events[0]!.token
    if (from !== this.#verified.to) return
    const copies = await readAll(this.target, { from, to: from + events.length })
    await this.#verifyPairs(events.map((source, i) => ({ source, target: copies[i]! })))
  }

  async #verifyPairs(pairs: readonly Pair[]): Promise<void> {
    for (const pair of pairs) {
      const { token, bytes, tags } = pair.source
      if (!isSameEvent(pair))
        throw await this.#divergedError(
          token,
          `Verification failed: event ${token} of ${this.target.name} differs from that of ${this.source.name}`
        )
      this.#digest.update(bytes)
      if (tags !== undefined) await this.#verifyTags(pair)
    }
    this.#verified = { ...this.#verified, to: this.#verified.to + pairs.length }
  }

  async #store(events: readonly LogEvent[]): Promise<void> {
    await this.check?.checkEvents(events)
    const first = events[0]!.token
    while (this.#head < first + events.length) {
      const transaction = takeTransaction(events, this.#head - first, this.#eventsMax)
      try {
        await this.#appender.append(transaction)
        this.#head += transaction.messages.length
      } catch (error) {
        if (!isRefusal(error)) throw error
        await this.#handleRefusal(transaction, error)
      }
    }
  }

  async #handleRefusal({ firstToken, messages }: Transaction, error: CallError): Promise<void> {
    await this.#checkHead()
    if (this.#head > firstToken) return
    // Smaller transactions either fit the target's limits, or isolate the event that it refuses.
    if (messages.length > 1) this.#eventsMax = Math.ceil(messages.length / 2)
    else {
      const advice = isDenial(error) ? undefined : this.source.adviseOnRefusal?.(firstToken)
      throw new Error(
        `Cannot store event ${firstToken} in ${error.message}. The events before it are stored. Remove the cause, and run the command again to resume${advice ? `. ${advice}` : ''}`
      )
    }
  }

  /** Accepts new events in the target if they are the source's, as they are after a lost response. Throws if anyone else has written. */
  async #checkHead(): Promise<void> {
    const { to } = await this.target.range()
    if (to < this.#head) throw shrunkError(this.target.name)
    if (to === this.#head) return
    const token = await findForeignEvent(this.source, this.target, { from: this.#head, to })
    if (token !== undefined)
      throw await this.#divergedError(
        token,
        `Somebody else has written to ${this.target.name}: its event ${token} is not that of ${this.source.name}`
      )
    this.#head = to
  }

  async #divergedError(token: number, what: string): Promise<Error> {
    const { source, target } = this
    const details = await (source.describeDivergence?.() ?? describeDivergence(source, target, token))
    return new Error(`${what}. Do not switch over. ${details}`)
  }

  /** Tags differ if they were changed in the source after the event was copied, or after it was appended through the aggregate API. */
  async #verifyTags({ source, target }: Pair): Promise<void> {
    const expected = encodeTags(source.tags)
    this.#digest.update(expected)
    if (expected.equals(encodeTags(target.tags))) return
    const { connection } = this.target
    const sequence = source.token
    const [surplus, missing] = [without(target.tags!, source.tags!), without(source.tags!, target.tags!)]
    try {
      if (surplus.length > 0) await connection.get(rpcs.DcbEventStore.RemoveTags, { sequence, tag: surplus })
      if (missing.length > 0) await connection.get(rpcs.DcbEventStore.AddTags, { sequence, tag: missing })
    } catch (error) {
      if (!isRefusal(error)) throw error
      throw new Error(
        `Cannot change the tags of event ${sequence} in ${error.message}. Remove the cause, and run the command again`
      )
    }
    this.retaggedEvents++
  }
}

function without(tags: readonly Tag[], others: readonly Tag[]): Tag[] {
  const keyOf = (tag: Tag) => encodeTags([tag]).toString('latin1')
  const excluded = new Set(others.map(keyOf))
  return tags.filter(tag => !excluded.has(keyOf(tag)))
}
