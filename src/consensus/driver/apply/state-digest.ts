import type { Index } from '../../core/index.js'
import type { StateDigestValue } from '../../ports.js'

/** The digest after the entry at `index`. */
export interface DigestAt extends StateDigestValue {
  readonly index: Index
}

/**
 * A running checksum over the effects of the applied entries (`StateMachine.stateDigest`). Equal logs give equal values unless `apply` is
 * not deterministic, or a replica's state is corrupt.
 *
 * A replica whose checkpoint has no value, because an earlier release wrote it, starts counting there. It cannot be compared with a leader
 * that started elsewhere, so it adopts the leader's value once. Members therefore need no log entry to agree on a start.
 */
export class StateDigest {
  /** The index at which the last comparison with the leader failed. Undefined: it succeeded, or there was none. */
  differsAt: Index | undefined
  #since: Index = 0
  #value = 0
  #index: Index = 0
  #expected: DigestAt | undefined

  constructor(
    index: Index,
    stored: StateDigestValue | undefined,
    /** Called with the result of each comparison, before `differsAt` changes. */
    private readonly compared: (index: Index, isEqual: boolean) => void
  ) {
    this.reset(index, stored)
  }

  get current(): StateDigestValue {
    return { since: this.#since, value: this.#value >>> 0 }
  }

  /** The state is now that of a checkpoint at this index. */
  reset(index: Index, stored: StateDigestValue | undefined): void {
    this.#index = index
    this.#since = stored?.since ?? index
    this.#value = (stored?.value ?? 0) | 0
    this.#expected = undefined
    this.differsAt = undefined
  }

  /** Must be called for each applied entry, in order. `effect` is undefined for an entry that does not reach the state machine. */
  applied(index: Index, effect: number | undefined): void {
    // Each step is a bijection of the value, so a difference persists through all later equal entries.
    if (effect !== undefined) this.#value = (Math.imul(this.#value, 0x9e3779b1) + effect) | 0
    this.#index = index
    const expected = this.#expected
    if (expected?.index !== index) return
    this.#expected = undefined
    this.#compare(expected)
  }

  /** Compares with the leader's value, now or when its entry is applied. A value for an entry that is past is ignored. */
  expect(leaders: DigestAt): void {
    if (leaders.index === this.#index) this.#compare(leaders)
    // A replica that lags keeps the older value, or it would never reach one.
    else if (leaders.index > this.#index) this.#expected ??= leaders
  }

  #compare({ index, since, value }: DigestAt): void {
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
