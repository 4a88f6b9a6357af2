import type { Index } from '../../core/index.js'
import type { StateDigestValue } from '../../ports.js'

/** The state digest after applying the entry at `index`. */
export interface DigestAtIndex extends StateDigestValue {
  readonly index: Index
}

/**
 * A running checksum over the effects of the applied entries (`StateMachine.stateDigest`). Identical logs produce identical values, unless
 * `apply` is nondeterministic or a replica's state is corrupt.
 *
 * A checkpoint that was rebuilt from event files has no digest. A replica that starts from one cannot compare its checksum with the
 * leader's, so it adopts the leader's value once. This way, members agree on a starting index without needing a log entry.
 */
export class StateDigest {
  /** The index at which a mismatch with the leader was first detected. Undefined if the last comparison matched, or none was made. */
  differsAt: Index | undefined
  #since: Index = 0
  #value = 0
  #index: Index = 0
  #expected: DigestAtIndex | undefined

  constructor(
    index: Index,
    stored: StateDigestValue | undefined,
    /** Called with the result of each comparison, before `differsAt` is updated. */
    private readonly compared: (index: Index, isEqual: boolean) => void
  ) {
    this.reset(index, stored)
  }

  get current(): StateDigestValue {
    return { since: this.#since, value: this.#value >>> 0 }
  }

  /** Resets the digest to that of the checkpoint at `index`. */
  reset(index: Index, stored: StateDigestValue | undefined): void {
    this.#index = index
    this.#since = stored?.since ?? index
    this.#value = (stored?.value ?? 0) | 0
    this.#expected = undefined
    this.differsAt = undefined
  }

  /** Adds an entry's effect to the digest. Call it for every entry, in order. `effect` is undefined if the state machine was not called. */
  applied(index: Index, effect: number | undefined): void {
    // Each step is a bijection, so a difference persists no matter how many identical entries follow.
    if (effect !== undefined) this.#value = (Math.imul(this.#value, 0x9e3779b1) + effect) | 0
    this.#index = index
    const expected = this.#expected
    if (expected?.index !== index) return
    this.#expected = undefined
    this.#compare(expected)
  }

  /** Compares the leader's digest with this replica's once its index is applied. Ignores a digest whose index has already been passed. */
  expect(leaderDigest: DigestAtIndex): void {
    if (leaderDigest.index === this.#index) this.#compare(leaderDigest)
    // Keep the first pending digest. If newer digests replaced it, a lagging replica would never catch up and make a comparison.
    else if (leaderDigest.index > this.#index) this.#expected ??= leaderDigest
  }

  #compare({ index, since, value }: DigestAtIndex): void {
    if (since !== this.#since) {
      this.#since = since
      this.#value = value | 0
      return
    }
    const isEqual = value === this.#value >>> 0
    this.compared(index, isEqual)
    this.differsAt = isEqual ? undefined : (this.differsAt ?? index)
  }
}
