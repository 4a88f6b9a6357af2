import { ALL_SEGMENTS, NO_SEGMENT } from './event-partitioner.js'

/** The tags that `AddTags` and `RemoveTags` have changed. The DCB feature provides them. */
export interface TagChangeLog {
  /** The number of changes so far. */
  readonly changeCount: number
  hasChangesFrom(token: number): boolean
  tokenOfChange(change: number): Promise<number>
  /** Yields the retagged events from `from` until before `to`, each with its current tags as a `TaggedEvent`. */
  retagged(from: number, to: number): AsyncIterable<{ readonly token: number; readonly tags: Buffer }>
}

/** The hashes of consecutive events, and a function that returns the hash that one of them would have with other tags. */
export interface HashedRun {
  readonly firstToken: number
  readonly hashes: readonly number[]
  rehash(index: number, tags: Buffer): number
}

/** To scan again is cheaper than to look up more changes than this. */
const CHANGE_LOOKUPS_MAX = 1000

/**
 * Keeps each entity's events in order after their tags have changed (ADR 22). An event stays in the segment of its original tags, because
 * stored positions depend on that. If its current tags belong to another segment, it is a barrier: it waits for the earlier events of all
 * segments. It then opens a window, in which no key has events in two segments. The events after the window wait for all in it.
 *
 * `first` is always the token of the stream's first unhandled event. Nothing is stored, because all follows from it and from the tags.
 */
export class RetaggedEvents {
  /** No event in this range is a barrier, as of `#changeCount`. */
  #clear = { from: 0, to: 0 }
  /** If set, the event at `#clear.to` is a barrier, and its window ends before this token. */
  #windowEnd: number | undefined
  #changeCount = 0

  constructor(
    private readonly changes: TagChangeLog,
    private readonly segments: number
  ) {}

  /** Returns the token from which events are known to have to wait for other segments, or Infinity. */
  blockedFrom(first: number): number {
    const { from, to } = this.#clear
    if (this.#windowEnd === undefined || first < from || first >= this.#windowEnd) return Infinity
    return first < to ? to : this.#windowEnd
  }

  /** Returns the token before which events are known not to have to wait. It accounts for the changes before the latest `scan`. */
  clearBefore(first: number): number {
    if (!this.changes.hasChangesFrom(first)) return Infinity
    return first < this.#clear.from
      ? first
      : Math.min(this.blockedFrom(first), this.#windowEnd ?? this.#clear.to)
  }

  /** Looks for the next barrier before the token `to`. Calls must not overlap. */
  async scan(first: number, to: number, read: (token: number) => Promise<HashedRun>): Promise<void> {
    await this.#forgetOutdated(first)
    let run: HashedRun | undefined
    if (this.#windowEnd !== undefined || to <= this.#clear.to) return
    for await (const { token, tags } of this.changes.retagged(this.#clear.to, to)) {
      if (run === undefined || token >= run.firstToken + run.hashes.length) run = await read(token)
      const index = token - run.firstToken
      const hash = run.hashes[index]
      // The event is deleted, filtered out, or sent to all segments.
      if (hash === undefined || hash < 0) continue
      if (run.rehash(index, tags) % this.segments === hash % this.segments) continue
      this.#windowEnd = await this.#findWindowEnd(token, run)
      this.#clear.to = token
      return
    }
    this.#clear.to = to
  }

  async #findWindowEnd(barrier: number, { firstToken, hashes, rehash }: HashedRun): Promise<number> {
    const end = firstToken + hashes.length
    const retagged = this.changes.retagged(barrier, end)[Symbol.asyncIterator]()
    const segmentsByKey = new Map<number, number>()
    let next = await retagged.next()
    for (let token = barrier; token < end; token++) {
      const hash = hashes[token - firstToken]!
      const tags = !next.done && next.value.token === token ? next.value.tags : undefined
      if (tags !== undefined) next = await retagged.next()
      if (hash === ALL_SEGMENTS) return token
      if (hash === NO_SEGMENT) continue
      const key = tags === undefined ? hash : rehash(token - firstToken, tags)
      const segment = hash % this.segments
      if ((segmentsByKey.get(key) ?? segment) !== segment) return token
      segmentsByKey.set(key, segment)
    }
    return end
  }

  async #forgetOutdated(first: number): Promise<void> {
    const { changeCount } = this.changes
    const isUseless = first < this.#clear.from || first >= (this.#windowEnd ?? this.#clear.to)
    if (isUseless || changeCount - this.#changeCount > CHANGE_LOOKUPS_MAX) {
      this.#clear = { from: first, to: first }
      this.#windowEnd = undefined
    } else {
      this.#clear.from = Math.min(first, this.#clear.to)
      for (let change = this.#changeCount; change < changeCount; change++) {
        const token = await this.changes.tokenOfChange(change)
        if (token < first || token >= (this.#windowEnd ?? this.#clear.to)) continue
        this.#clear.to = Math.min(token, Math.max(first, this.#clear.to))
        this.#windowEnd = undefined
      }
    }
    this.#changeCount = changeCount
  }
}
