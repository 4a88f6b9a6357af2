import type { Selection, SelectionResult } from '../../../search/index.js'
import type { EventRun } from '../../../storage/index.js'
import { asClassicEvent } from '../../core/append/event-views.js'
import { type SequencingPolicy, sequencingPolicy } from './sequencing-policy.js'
import { invalidRequest } from './stream-errors.js'
import type { EventSelector } from './stream-options.js'
import type { StreamDefinition } from './stream-record.js'

/** Instead of a hash: the filter leaves the event out. */
export const NO_SEGMENT = -1
/** Instead of a hash: the key could not be read in time. A guess could lose the event, because the next attempt may succeed. */
export const EVERY_SEGMENT = -2

const REMEMBERED_RUNS_MAX = 64

/** Applies the filter and the sequencing policy of a stream to events. */
export class EventHashes {
  /** Told about each event on which the filter or a path was given up. Such an event is delivered. */
  onUndecided: ((token: number) => void) | undefined
  readonly #policy: SequencingPolicy
  readonly #select: ((run: EventRun) => ReturnType<EventSelector['select']>) | undefined
  /** Segments that follow others closely need no second evaluation. */
  readonly #remembered: { readonly firstToken: number; readonly hashes: readonly number[] }[] = []

  /** Throws AXONIQ-2311 if this node cannot use the definition. */
  constructor({ policy, parameters, filter }: StreamDefinition, selector: EventSelector | undefined) {
    this.#policy = sequencingPolicy(policy, parameters)
    const selection: Selection = { filter, paths: this.#policy.paths }
    if (filter.trim() === '' && selection.paths.length === 0) return
    if (selector === undefined)
      throw invalidRequest(
        'Filters and PropertySequencingPolicy need the plugin "search". Add it to myelin.plugins on every node'
      )
    this.#select = run => selector.select(selection, run)
  }

  /** Rejects with AXONIQ-2511 if the filter or a path cannot be read. */
  async check(): Promise<void> {
    await this.#select?.({ firstToken: 0, events: [] })
  }

  /** The hashes of the sequence keys of the first events of a run that is not empty: at least one. */
  async of(run: EventRun): Promise<readonly number[]> {
    const { firstToken, events } = run
    for (const known of this.#remembered) {
      const offset = firstToken - known.firstToken
      if (offset >= 0 && offset < known.hashes.length)
        return known.hashes.slice(offset, offset + events.length)
    }
    const hashes =
      this.#select === undefined
        ? events.map((event, i) => this.#hashOf(event, firstToken + i, true))
        : (await this.#select(run)).map((verdict, i) => this.#hashOf(events[i]!, firstToken + i, verdict))
    if (this.#remembered.push({ firstToken, hashes }) > REMEMBERED_RUNS_MAX) this.#remembered.shift()
    return hashes
  }

  #hashOf(stored: Buffer, token: number, verdict: SelectionResult | 'undecided'): number {
    if (verdict === false) return NO_SEGMENT
    if (typeof verdict === 'number') return verdict
    if (verdict === 'undecided') {
      this.onUndecided?.(token)
      if (this.#policy.paths.length > 0) return EVERY_SEGMENT
    }
    return this.#policy.hashOf(asClassicEvent(stored, token), token)
  }
}
