import { TickBudget } from '../../../src/kernel/index.js'

/** The time for reading from all connections in one event loop iteration. */
const READ_MS_MAX = 10
/** Once that time is used up, a connection still gets this much for a new chunk, so that light clients do not wait for heavy ones. */
export const SLICE_MS = 2
/** Thousands of such turns would add up to seconds, so after this long all new input waits. */
const OVERLOADED_MS = 50
/** Shorter reads are added up before they are counted, because counting the first read of an iteration schedules a task. */
const COUNTED_MS_MIN = 1

/** Shares the time for processing input between all connections. The unit is milliseconds. */
export class ReadBudget extends TickBudget {
  #uncountedMs = 0

  constructor() {
    super(READ_MS_MAX)
  }

  /** How long a connection may work on input that has just arrived. If it is 0, the input must wait. */
  get allowanceMs(): number {
    if (this.spent >= OVERLOADED_MS) return 0
    return this.isExhausted ? SLICE_MS : READ_MS_MAX
  }

  override spend(ms: number): void {
    this.#uncountedMs += ms
    if (this.#uncountedMs < COUNTED_MS_MIN) return
    super.spend(this.#uncountedMs)
    this.#uncountedMs = 0
  }
}
