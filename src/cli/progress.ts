import type { Terminal } from './cli-command.js'

/** The rate is an exponentially weighted average with this time constant, so that the time left follows a change of pace. */
const RATE_WINDOW_MS = 10_000
const UPDATE_INTERVAL_MS = 200

/** Reports the progress of long work with its rate and the time left, as in `orders: 1,200 of 5,000 events (24 %), 800/s, 5 s left`. */
export class Progress {
  #sample: { readonly done: number; readonly atMs: number } | undefined
  #perSecond: number | undefined

  constructor(
    private readonly terminal: Pick<Terminal, 'showStatus'>,
    private readonly label: string,
    /** What is counted, in the plural. */
    private readonly unit: string,
    private readonly nowMs: () => number = () => performance.now()
  ) {}

  /** May be called for every item. `done` includes work of earlier runs, which the first call excludes from the rate. */
  update(done: number, total?: number): void {
    const atMs = this.nowMs()
    if (this.#sample !== undefined) {
      const elapsedMs = atMs - this.#sample.atMs
      if (elapsedMs < UPDATE_INTERVAL_MS) return
      const current = ((done - this.#sample.done) * 1000) / elapsedMs
      const weight = 1 - Math.exp(-elapsedMs / RATE_WINDOW_MS)
      this.#perSecond = (this.#perSecond ?? current) * (1 - weight) + current * weight
    }
    this.#sample = { done, atMs }
    this.terminal.showStatus(`${this.label}: ${this.#describe(done, total).join(', ')}`)
  }

  #describe(done: number, total: number | undefined): string[] {
    const perSecond = this.#perSecond ?? 0
    const share = total ? ` (${Math.floor((100 * done) / total)} %)` : ''
    const parts = [`${formatCount(done)}${total ? ` of ${formatCount(total)}` : ''} ${this.unit}${share}`]
    if (perSecond < 1) return parts
    parts.push(`${formatCount(Math.round(perSecond))}/s`)
    if (total !== undefined && total > done) parts.push(`${formatSeconds((total - done) / perSecond)} left`)
    return parts
  }
}

export function formatCount(count: number | bigint): string {
  return count.toLocaleString('en-US')
}

/** Formats a count with its noun, as in `1 event` and `1,200 events`. */
export function counted(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`
}

export function formatSeconds(seconds: number): string {
  if (seconds < 90) return `${Math.ceil(seconds)} s`
  const minutes = Math.round(seconds / 60)
  return minutes < 90 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}
