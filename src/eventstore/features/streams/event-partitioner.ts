import { type Reservation, unlimitedReservation } from '../../../kernel/index.js'
import type { Selection, SelectionResult } from '../../../search/index.js'
import type { EventRun } from '../../../storage/index.js'
import { asClassicEvent } from '../../core/append/event-views.js'
import { createSequencingPolicy, type SequencingPolicy } from './sequencing-policy.js'
import { invalidRequestError } from './stream-errors.js'
import type { EventSelector, SelectedRun, SelectionRequest } from './stream-options.js'
import type { StreamDefinition } from './stream-record.js'

/** Sentinel hash for an event that the filter excludes. */
export const NO_SEGMENT = -1
/**
 * Sentinel hash for an event whose sequence key could not be read in time. The event goes to every segment. Guessing a segment could lose
 * the event, because a later attempt may read the key and choose a different segment.
 */
export const ALL_SEGMENTS = -2

const CACHED_RUNS_MAX = 64
const CACHED_BYTES_MAX = 36 * 1024

type Requester = Omit<SelectionRequest, 'selection'>

/** Applies a stream's filter and sequencing policy to events. The resulting hash of each event determines its segment. */
export class EventPartitioner {
  /** Called for each event whose filter or path evaluation exceeded its limits. Such an event is still delivered. */
  onUndecided: ((token: number) => void) | undefined
  readonly #policy: SequencingPolicy
  readonly #selection: Selection
  /** Undefined if the stream has neither a filter nor payload paths. */
  readonly #selector: EventSelector | undefined
  /** Caches recent results. Segments often read the same events shortly after each other, and need not evaluate them again. */
  readonly #cache: { readonly firstToken: number; readonly hashes: readonly number[] }[] = []
  /** The size of the cache. It is charged to the first client that has read events. */
  #memory: Reservation | undefined
  #isClosed = false

  /** Throws AXONIQ-2311 if the definition is invalid or this node does not support it. */
  constructor({ policy, parameters, filter }: StreamDefinition, selector: EventSelector | undefined) {
    this.#policy = createSequencingPolicy(policy, parameters)
    this.#selection = { filter, paths: this.#policy.paths }
    if (filter.trim() === '' && this.#policy.paths.length === 0) return
    if (selector === undefined)
      throw invalidRequestError(
        'Filters and PropertySequencingPolicy require the "search" plugin. Add it to myelin.plugins on every node'
      )
    this.#selector = selector
  }

  /** Rejects with AXONIQ-2511 if the filter or a path cannot be parsed. */
  async check(requester: Requester): Promise<void> {
    await this.#selector?.check({ ...requester, selection: this.#selection })
  }

  /**
   * Calls `read` for the events from `fromToken` on, and returns them with the sequence key hashes of a prefix. The prefix has at least one
   * event, unless there are none.
   */
  async hashEvents(
    fromToken: number,
    read: () => Promise<EventRun>,
    requester: Requester
  ): Promise<{ run: EventRun; hashes: readonly number[] }> {
    if (this.#selector === undefined || this.#cached(fromToken, 1) !== undefined) {
      const run = await read()
      const hashes = this.#cached(run.firstToken, run.events.length)
      if (hashes !== undefined) return { run, hashes }
      if (this.#selector === undefined)
        return this.#hashRun({ run, results: run.events.map(() => true) }, requester)
    }
    return this.#hashRun(
      await this.#selector.select({ ...requester, selection: this.#selection }, read),
      requester
    )
  }

  /** Releases the cache. */
  close(): void {
    this.#isClosed = true
    this.#cache.length = 0
    this.#memory?.close()
  }

  #cached(token: number, countMax: number): readonly number[] | undefined {
    for (const { firstToken, hashes } of this.#cache) {
      const offset = token - firstToken
      if (offset >= 0 && offset < hashes.length) return hashes.slice(offset, offset + countMax)
    }
    return undefined
  }

  #hashRun(
    { run, results }: SelectedRun,
    { memory }: Requester
  ): { run: EventRun; hashes: readonly number[] } {
    const { firstToken, events } = run
    const hashes = results.map((result, i) => this.#hashOf(events[i]!, firstToken + i, result))
    if (this.#isClosed) return { run, hashes }
    this.#memory ??= memory?.fork() ?? unlimitedReservation()
    if (this.#memory.tryCharge(cachedBytesOf(hashes))) this.#cache.push({ firstToken, hashes })
    while (this.#cache.length > CACHED_RUNS_MAX || this.#memory.amount > CACHED_BYTES_MAX)
      this.#memory.release(cachedBytesOf(this.#cache.shift()!.hashes))
    return { run, hashes }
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

function cachedBytesOf(hashes: readonly number[]): number {
  return 96 + 8 * hashes.length
}
