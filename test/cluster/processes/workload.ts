import type { SeededRandom } from '../../../src/storage/testing.js'
import type { Append, Outcome, Request } from './history.js'

const EVENTS_MAX = 3
/** Clients compete for this many aggregates or tags at a time. */
const CONTENDED = 3
/** After this many appends to them, a new one replaces the oldest, so that reads stay short however long the run is. */
const APPENDS_PER_ENTITY = 12

/** Sends a request to a node, and records it in the history. */
export type Perform = (request: Request) => Promise<Outcome>

/** Chooses the requests for one context, so that appends often conflict and keys are often repeated. */
export class Workload {
  /** All appends with a new key, including those that are in flight or have failed. */
  readonly #keyed: Append[] = []
  /** The appends with a key whose outcome is still unknown. */
  readonly #inDoubt: Append[] = []
  #contendedAppends = 0
  #nextValue = 1

  constructor(
    private readonly random: SeededRandom,
    private readonly isDcb: boolean
  ) {}

  /** One function for each client, which performs its next step. */
  get clients(): ((perform: Perform) => Promise<unknown>)[] {
    const compete = (perform: Perform) =>
      this.isDcb ? this.#decide(perform) : this.#continueAggregate(perform)
    const append = (perform: Perform) => this.#append(perform, this.independentAppend())
    const repeat = (perform: Perform) => this.#repeat(perform)
    const read = (perform: Perform) => perform(this.#anyRead())
    return [compete, compete, compete, append, append, repeat, read, read]
  }

  /** Returns an append that no other can conflict with. */
  independentAppend(): Append {
    const values = this.#values()
    return this.isDcb
      ? { kind: 'appendTagged', values, tags: [`order=${values[0]}`] }
      : { kind: 'append', values, aggregate: -values[0]!, expected: 0 }
  }

  /** Reads an aggregate and appends to it, now and then with a gap in the sequence numbers. */
  async #continueAggregate(perform: Perform): Promise<void> {
    const aggregate = this.#contended()
    const read = await perform({ kind: 'readAggregate', aggregate })
    if (read.kind !== 'ok') return
    const expected = read.values!.length + (this.#isOneIn(20) ? 1 : 0)
    this.#contendedAppends++
    await this.#append(perform, { kind: 'append', values: this.#values(), aggregate, expected })
  }

  /** Sources the events with both or either of two tags, and appends on the condition that there have been no more. */
  async #decide(perform: Perform): Promise<void> {
    const tags = [`course=${this.#contended()}`, `student=${this.#contended()}`]
    const criteria = this.#isOneIn(3) ? [tags] : tags.map(tag => [tag])
    const read = await perform({ kind: 'source', criteria, from: 0 })
    if (read.kind !== 'ok') return
    // Events that match only a part of their own condition make the conflicts asymmetric.
    const own = this.#isOneIn(4) ? tags.slice(1) : tags
    this.#contendedAppends++
    await this.#append(perform, {
      kind: 'appendTagged',
      values: this.#values(),
      tags: own,
      criteria,
      from: read.length!
    })
  }

  /** Gives every other append a new key. */
  async #append(perform: Perform, append: Append): Promise<void> {
    if (this.#isOneIn(2)) return void (await perform(append))
    const keyed = { ...append, key: `key-${this.#keyed.length}` }
    this.#keyed.push(keyed)
    if ((await perform(keyed)).kind === 'unknown') this.#inDoubt.push(keyed)
  }

  /**
   * Repeats an append that is in doubt. If there is none, repeats the latest, which may be in flight, or an old one, whose receipt has been
   * through restarts and state transfers. The events get new values, which shows which attempt was stored.
   */
  async #repeat(perform: Perform): Promise<void> {
    const inDoubt = this.#inDoubt.shift()
    const first =
      inDoubt ?? (this.#isOneIn(2) ? this.#keyed.at(-1) : this.#keyed[this.#below(this.#keyed.length)])
    if (first === undefined) return void (await perform({ kind: 'read' }))
    const payload = inDoubt === undefined && this.#isOneIn(10) ? 1 : 0
    const outcome = await perform({ ...first, values: this.#values(first.values.length), payload })
    const isAnswered = outcome.kind === 'ok' || 'reason' in outcome
    if (inDoubt !== undefined && !isAnswered) this.#inDoubt.push(inDoubt)
  }

  #anyRead(): Request {
    if (this.#isOneIn(2)) return { kind: 'read' }
    const entity = this.#isOneIn(2) ? this.#contended() : 1 + this.#below(this.#contended())
    if (!this.isDcb) return { kind: 'readAggregate', aggregate: entity }
    return {
      kind: 'source',
      criteria: [[`course=${entity}`]],
      from: this.#isOneIn(4) ? this.#below(this.#nextValue) : 0
    }
  }

  #contended(): number {
    return 1 + Math.floor(this.#contendedAppends / APPENDS_PER_ENTITY) + this.#below(CONTENDED)
  }

  #values(count = 1 + this.#below(EVENTS_MAX)): number[] {
    return Array.from({ length: count }, () => this.#nextValue++)
  }

  #below(limit: number): number {
    return this.random.below(Math.max(1, limit))
  }

  #isOneIn(count: number): boolean {
    return this.#below(count) === 0
  }
}
