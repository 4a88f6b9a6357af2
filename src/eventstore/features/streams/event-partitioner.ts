import type { Selection, SelectionResult } from '../../../search/index.js'
import type { EventRun } from '../../../storage/index.js'
import { asClassicEvent } from '../../core/append/event-views.js'
import { createSequencingPolicy, type SequencingPolicy } from './sequencing-policy.js'
import { invalidRequestError } from './stream-errors.js'
import type { EventSelector } from './stream-options.js'
import type { StreamDefinition } from './stream-record.js'

/** Sentinel hash for an event that the filter excludes. */
export const NO_SEGMENT = -1
/**
 * Sentinel hash for an event whose sequence key could not be read in time. The event goes to every segment. Guessing a segment could lose
 * the event, because a later attempt may read the key and choose a different segment.
 */
export const ALL_SEGMENTS = -2

const CACHED_RUNS_MAX = 64

/** Applies a stream's filter and sequencing policy to events. The resulting hash of each event determines its segment. */
export class EventPartitioner {
  /** Called for each event whose filter or path evaluation exceeded its limits. Such an event is still delivered. */
  onUndecided: ((token: number) => void) | undefined
  readonly #policy: SequencingPolicy
  readonly #select: ((run: EventRun) => ReturnType<EventSelector['select']>) | undefined
  /** Caches recent results. Segments often read the same events shortly after each other, and need not evaluate them again. */
  readonly #cache: { readonly firstToken: number; readonly hashes: readonly number[] }[] = []

  /** Throws AXONIQ-2311 if the definition is invalid or this node does not support it. */
  constructor({ policy, parameters, filter }: StreamDefinition, selector: EventSelector | undefined) {
    this.#policy = createSequencingPolicy(policy, parameters)
    const selection: Selection = { filter, paths: this.#policy.paths }
    if (filter.trim() === '' && selection.paths.length === 0) return
    if (selector === undefined)
      throw invalidRequestError(
        'Filters and PropertySequencingPolicy require the "search" plugin. Add it to myelin.plugins on every node'
      )
    this.#select = run => selector.select(selection, run)
  }

  /** Rejects with AXONIQ-2511 if the filter or a path cannot be parsed. */
  async check(): Promise<void> {
    await this.#select?.({ firstToken: 0, events: [] })
  }

  /** Returns the sequence key hashes for a non-empty prefix of `run`. `run` must not be empty. */
  async hashEvents(run: EventRun): Promise<readonly number[]> {
    const { firstToken, events } = run
    for (const cached of this.#cache) {
      const offset = firstToken - cached.firstToken
      if (offset >= 0 && offset < cached.hashes.length)
        return cached.hashes.slice(offset, offset + events.length)
    }
    const hashes =
      this.#select === undefined
        ? events.map((event, i) => this.#hashOf(event, firstToken + i, true))
        : (await this.#select(run)).map((result, i) => this.#hashOf(events[i]!, firstToken + i, result))
    if (this.#cache.push({ firstToken, hashes }) > CACHED_RUNS_MAX) this.#cache.shift()
    return hashes
  }

  #hashOf(stored: Buffer, token: number, result: SelectionResult | 'undecided'): number {
    if (result === false) return NO_SEGMENT
    if (typeof result === 'number') return result
    if (result === 'undecided') {
      this.onUndecided?.(token)
      if (this.#policy.paths.length > 0) return ALL_SEGMENTS
    }
    return this.#policy.hashOf(asClassicEvent(stored, token), token)
  }
}
