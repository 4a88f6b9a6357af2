import { ALLOWANCES, type Nuisance } from './limits.js'
import { ConnectionError, ErrorCode } from './protocol.js'

interface Account {
  spent: number
  sinceMs: number
}

/** Counts requests and frames of a client that achieve nothing, and ends its connection when there are too many. */
export class Patience {
  readonly #accounts: Partial<Record<Nuisance, Account>> = {}

  constructor(private readonly nowMs: () => number) {}

  strain(nuisance: Nuisance): void {
    const account = this.#accounts[nuisance]
    const { atOnce, perSecond } = ALLOWANCES[nuisance]
    if (account === undefined) this.#accounts[nuisance] = { spent: 1, sinceMs: this.nowMs() }
    else if (++account.spent > atOnce) {
      // Reads the clock only when the burst is used up, because that costs time.
      const nowMs = this.nowMs()
      account.spent = Math.max(0, account.spent - ((nowMs - account.sinceMs) / 1000) * perSecond)
      account.sinceMs = nowMs
      if (account.spent > atOnce)
        throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, WORDS_FOR[nuisance], nuisance)
    }
  }
}

const WORDS_FOR: Readonly<Record<Nuisance, string>> = {
  resets: 'too many requests were cancelled or refused',
  settings: 'too many changes of settings',
  idleFrames: 'too many frames without effect',
  crumbs: 'too many tiny window updates'
}
