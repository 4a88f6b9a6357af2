import { ALLOWANCES, type Nuisance } from './limits.js'
import { ConnectionError, ErrorCode } from './protocol.js'

interface Account {
  spent: number
  sinceMs: number
}

/** Rate-limits a client's unproductive requests and frames with one leaky bucket per kind of flood. */
export class Patience {
  readonly #accounts: Partial<Record<Nuisance, Account>> = {}

  constructor(private readonly nowMs: () => number) {}

  /** Counts one occurrence. Throws a `ConnectionError` with ENHANCE_YOUR_CALM if the client has exceeded the limit. */
  strain(nuisance: Nuisance): void {
    const account = this.#accounts[nuisance]
    const { atOnce, perSecond } = ALLOWANCES[nuisance]
    if (account === undefined) this.#accounts[nuisance] = { spent: 1, sinceMs: this.nowMs() }
    else if (++account.spent > atOnce) {
      // Reading the clock is expensive, so do it only once the burst is exhausted.
      const nowMs = this.nowMs()
      account.spent = Math.max(0, account.spent - ((nowMs - account.sinceMs) / 1000) * perSecond)
      account.sinceMs = nowMs
      if (account.spent > atOnce)
        throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, WORDS_FOR[nuisance], nuisance)
    }
  }
}

const WORDS_FOR: Readonly<Record<Nuisance, string>> = {
  resets: 'too many cancelled or rejected requests',
  settings: 'too many SETTINGS frames',
  idleFrames: 'too many frames without request data',
  crumbs: 'too many tiny window updates'
}
