import { setTimeout as sleep } from 'node:timers/promises'
import type { Instance } from './deployment.js'

/** `unknown` stands for every failure that is neither a conflict nor the handler's own. */
export type Outcome = 'booked' | 'duplicate' | 'sold-out' | 'conflict' | 'unknown'

export interface Request {
  readonly show: string
  /** Unique, and so the name of the request. */
  readonly guest: string
  readonly isKeyed: boolean
  readonly wantsReminder: boolean
}

export interface Attempt extends Request {
  readonly id: string
  readonly instance: Instance
  readonly startMs: number
  /** These three are missing until it has ended. */
  endMs?: number
  outcome?: Outcome
  response?: string
}

/** The number of shows that are on sale at a time. Each has one caller per instance. */
const SHOWS_ON_SALE = 4
/** After this time, a caller sends its request again, while the first attempt may still be running. */
const PATIENCE_MS = 3000
/** Longer than any fault, so that a late response is checked too. */
const RESPONSE_MS = 60_000
const PAUSE_MS = 20
/** So many answers in a row show that none of the commands still goes to a lost node or instance. */
const STREAK = 20

/** Books seats through all instances at once, and records every attempt. */
export class Callers {
  readonly attempts: Attempt[] = []
  readonly #work: Promise<unknown>[] = []
  #requests = 0
  #isStopped = false

  constructor(private readonly instances: readonly Instance[]) {
    for (let venue = 0; venue < SHOWS_ON_SALE; venue++) {
      const sale = { venue, night: 0 }
      for (const home of instances.keys()) this.#work.push(this.#bookAll(sale, home))
    }
  }

  /** Resolves once every attempt has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#work)
  }

  /** Whether an instance has answered a streak of the attempts that started since then, and has booked a seat among them. */
  hasProgressed(instance: Instance, sinceMs: number): boolean {
    let streak: Outcome[] = []
    for (const { outcome } of this.attempts.filter(
      one => one.instance === instance && one.startMs >= sinceMs
    )) {
      if (outcome === undefined || outcome === 'unknown') streak = []
      else if (streak.push(outcome) >= STREAK && streak.includes('booked')) return true
    }
    return false
  }

  async #bookAll(sale: { readonly venue: number; night: number }, home: number): Promise<void> {
    while (!this.#isStopped) {
      const { venue, night } = sale
      const number = this.#requests++
      // Without a key, the connector makes its own. Without a deadline, a cached decision appends without reading.
      const request = {
        show: `show-${venue}-${night}`,
        guest: `guest-${number}`,
        isKeyed: number % 3 !== 0,
        wantsReminder: number % 2 === 0
      }
      const outcome = await this.#book(request, home)
      // As if the response had been lost on its way to the caller.
      if (request.isKeyed && number % 5 === 0) await this.#book(request, home + 1)
      if (outcome === 'sold-out' && sale.night === night) sale.night++
    }
  }

  /** Repeats a request after a conflict. If it has a key, it also goes to the other instance after an unknown outcome. */
  async #book(request: Request, first: number): Promise<Outcome> {
    for (let turn = first; ;) {
      const outcome = await this.#attempt(request, this.instances[turn % this.instances.length]!)
      await sleep(PAUSE_MS)
      const isResent = outcome === 'unknown' && request.isKeyed
      if (this.#isStopped || !(isResent || outcome === 'conflict')) return outcome
      if (isResent) turn++
    }
  }

  #attempt(request: Request, instance: Instance): Promise<Outcome> {
    const id = `attempt-${this.attempts.length}`
    const attempt: Attempt = { ...request, id, instance, startMs: performance.now() }
    this.attempts.push(attempt)
    const flags = [...(request.isKeyed ? ['keyed'] : []), ...(request.wantsReminder ? ['reminded'] : [])]
    const call = instance.process.call(['book', request.show, request.guest, id, ...flags], RESPONSE_MS)
    return new Promise(resolve => {
      const timer = setTimeout(resolve, PATIENCE_MS, 'unknown')
      const ended = call.then(response => {
        clearTimeout(timer)
        const outcome = response.startsWith('ok ') ? (response.split(' ')[1] as Outcome) : 'unknown'
        Object.assign(attempt, { endMs: performance.now(), outcome, response })
        resolve(outcome)
      })
      this.#work.push(ended)
    })
  }
}
