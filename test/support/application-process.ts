import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { until } from './until.js'

const CALL_MS = 20_000
const LOG_CHARACTERS_MAX = 20_000

/**
 * An application that a test calls. It prints `ready`, reads lines of the form `CALL WORD...`, and prints `CALL ok RESULT` or
 * `CALL failed REASON` for each, in any order.
 */
export class ApplicationProcess {
  readonly #child: ChildProcessWithoutNullStreams
  readonly #pending = new Map<string, (outcome: string) => void>()
  #calls = 0
  #isReady = false
  #hasExited = false
  #log = ''

  constructor([file, ...args]: readonly string[]) {
    this.#child = spawn(file!, args)
    this.#child.stdin.on('error', () => {})
    this.#child.stderr.on('data', chunk => (this.#log = (this.#log + chunk).slice(-LOG_CHARACTERS_MAX)))
    createInterface(this.#child.stdout).on('line', line => {
      const [call, ...outcome] = line.split(' ')
      this.#isReady ||= line === 'ready'
      this.#pending.get(call!)?.(outcome.join(' '))
    })
    this.#child.once('close', () => {
      this.#hasExited = true
      for (const settle of this.#pending.values()) settle('failed to stay alive')
    })
  }

  /** The end of its standard error. */
  get log(): string {
    return this.#log
  }

  ready(): Promise<void> {
    return until('the application is ready', () => {
      this.checkRunning()
      return this.#isReady
    })
  }

  /** Resolves with `ok RESULT` or `failed REASON`. It also fails if the application exits, or does not respond in time. */
  async call(words: readonly string[], timeoutMs = CALL_MS): Promise<string> {
    if (this.#hasExited) return 'failed to stay alive'
    const call = String(this.#calls++)
    const timer = setTimeout(() => this.#pending.get(call)!('failed to respond'), timeoutMs)
    this.#child.stdin.write(`${call} ${words.join(' ')}\n`)
    const outcome = await new Promise<string>(resolve => this.#pending.set(call, resolve))
    clearTimeout(timer)
    this.#pending.delete(call)
    return outcome
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): void {
    this.#child.kill(signal)
  }

  /** Asks the application to shut down, and waits until it has exited. */
  terminate(): Promise<void> {
    this.kill('SIGTERM')
    return until('the application has exited', () => this.#hasExited)
  }

  protected checkRunning(): void {
    if (this.#hasExited) throw new Error(`the application has exited:\n${this.#log}`)
  }
}
