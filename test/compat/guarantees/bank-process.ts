import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../support/until.js'

type Verb = 'deposit' | 'find'

export interface Deposit {
  readonly account: string
  readonly request: string
}

const ATTEMPT_MS = 20_000
const RETRY_MS = 120_000

/** One process of the application that README.md describes. */
export class BankProcess {
  readonly #child: ChildProcessWithoutNullStreams
  readonly #pending = new Map<string, (outcome: string) => void>()
  #calls = 0
  #isReady = false
  #errors = ''

  constructor([file, ...args]: readonly string[]) {
    this.#child = spawn(file!, args)
    this.#child.stdin.on('error', () => {})
    this.#child.stderr.on('data', chunk => (this.#errors = (this.#errors + chunk).slice(-5000)))
    createInterface(this.#child.stdout).on('line', line => {
      const [call, ...outcome] = line.split(' ')
      this.#isReady ||= line === 'ready'
      this.#pending.get(call!)?.(outcome.join(' '))
    })
  }

  ready(): Promise<void> {
    return until('the application is ready', () => {
      this.#checkRunning()
      return this.#isReady
    })
  }

  /** Makes one attempt, and resolves with `ok RESULT` or `failed REASON`. */
  async attempt(verb: Verb, { account, request }: Deposit): Promise<string> {
    const call = String(this.#calls++)
    const timer = setTimeout(() => this.#pending.get(call)!('failed to respond'), ATTEMPT_MS)
    this.#child.stdin.write(`${call} ${verb} ${account} ${request}\n`)
    const outcome = await new Promise<string>(resolve => this.#pending.set(call, resolve))
    clearTimeout(timer)
    this.#pending.delete(call)
    return outcome
  }

  /** Retries until an attempt succeeds, and returns its result. */
  async succeed(verb: Verb, deposit: Deposit): Promise<string> {
    const deadlineMs = performance.now() + RETRY_MS
    for (;;) {
      const outcome = await this.attempt(verb, deposit)
      if (outcome.startsWith('ok ')) return outcome.slice(3)
      this.#checkRunning()
      if (performance.now() > deadlineMs) throw new Error(`${verb} ${deposit.request} ${outcome}`)
      await sleep(100)
    }
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }

  #checkRunning(): void {
    if (this.#child.killed || this.#child.exitCode !== null)
      throw new Error(`the application has exited:\n${this.#errors}`)
  }
}
