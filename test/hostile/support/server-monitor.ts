import { readFileSync } from 'node:fs'
import { documentedMetrics } from '../../monitoring/shipped-files.js'
import type { ServerProcess } from '../../support/server-process.js'

/** Matches log entries that indicate a bug, no matter what clients send. */
const bugs =
  /uncaughtException|unhandledRejection|unexpected error|failed unexpectedly|HTTP request failed|AssertionError|TypeError|RangeError|ReferenceError|Maximum call stack|MaxListenersExceeded|ERR_[A-Z_]+|out of memory/

/** Monitors a server process from the outside: its log, memory and metrics. */
export class ServerMonitor {
  readonly findings: string[] = []
  #seen = ''
  readonly #timer: NodeJS.Timeout

  constructor(readonly server: ServerProcess) {
    this.#timer = setInterval(() => this.read(), 100)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.read()
  }

  /** Collects the new log entries that report a bug. */
  read(): void {
    const { output } = this.server
    const from = this.#seen === '' ? 0 : output.lastIndexOf(this.#seen) + this.#seen.length
    const fresh = output.slice(Math.max(0, from))
    if (fresh === '') return
    this.#seen = output.slice(-500)
    const lines = fresh.split('\n')
    for (let at = 0; at < lines.length && this.findings.length < 20; at++) {
      if (bugs.test(lines[at]!)) this.findings.push(lines.slice(Math.max(0, at - 1), at + 8).join('\n'))
    }
  }

  /** Resident memory of the process in bytes. */
  get residentBytes(): number {
    const status = readFileSync(`/proc/${this.server.pid}/status`, 'utf8')
    return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) * 1024
  }

  /** Returns the sum of a metric over all its labels. Throws if the name is unknown, because a test that expects 0 could then never fail. */
  async metric(name: string): Promise<number> {
    const response = await fetch(`${this.server.url}/actuator/prometheus?diagnostic=true`)
    const lines = (await response.text()).split('\n')
    const series = lines.filter(line => line.startsWith(`${name}{`) || line.startsWith(`${name} `))
    if (series.length === 0 && !documentedMetrics().has(name)) throw new Error(`There is no metric ${name}`)
    return series.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' ') + 1)), 0)
  }

  /** Waits until a metric has fallen to `value` or the timeout expires, and returns the last reading. */
  settled(name: string, value: number, deadlineMs?: number): Promise<number> {
    return this.#until(name, seen => seen <= value, deadlineMs)
  }

  /** Waits until a metric has risen to `value` or has stopped rising, and returns the last reading. How fast it rises does not matter. */
  async reached(name: string, value: number): Promise<number> {
    for (let highest = 0; ;) {
      const seen = await this.#until(name, seen => seen > highest)
      if (seen >= value || seen <= highest) return seen
      highest = seen
    }
  }

  async #until(name: string, holds: (seen: number) => boolean, deadlineMs = 15_000): Promise<number> {
    const endMs = Date.now() + deadlineMs
    let seen = await this.metric(name)
    while (!holds(seen) && Date.now() < endMs) {
      await pause(100)
      seen = await this.metric(name)
    }
    return seen
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}

export function mebibytes(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`
}

export const isFullRun = process.env.CI_FULL === '1'
