import { setTimeout as sleep } from 'node:timers/promises'
import { ApplicationProcess } from '../../support/application-process.js'

type Verb = 'deposit' | 'find'

export interface Deposit {
  readonly account: string
  readonly request: string
}

const RETRY_MS = 120_000

/** One process of the application that README.md describes. */
export class BankProcess extends ApplicationProcess {
  /** Makes one attempt, and resolves with `ok RESULT` or `failed REASON`. */
  attempt(verb: Verb, { account, request }: Deposit): Promise<string> {
    return this.call([verb, account, request])
  }

  /** Retries until an attempt succeeds, and returns its result. */
  async succeed(verb: Verb, deposit: Deposit): Promise<string> {
    const deadlineMs = performance.now() + RETRY_MS
    for (;;) {
      const outcome = await this.attempt(verb, deposit)
      if (outcome.startsWith('ok ')) return outcome.slice(3)
      this.checkRunning()
      if (performance.now() > deadlineMs) throw new Error(`${verb} ${deposit.request} ${outcome}`)
      await sleep(100)
    }
  }
}
