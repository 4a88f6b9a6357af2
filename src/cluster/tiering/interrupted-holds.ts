import { reasonOf } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { STABILITY_WINDOW_MS_MAX } from './deletion-plan.js'

/** Restarts must have kept a hold from ending for this long. A few restarts in a row, as during maintenance, are not a problem. */
const REPORTED_AFTER_MS = 2 * STABILITY_WINDOW_MS_MAX

/**
 * Detects a node that keeps restarting before the hold period of deletion by age has ended, and therefore never deletes (ADR 29). The hold
 * is measured on the monotonic clock, so only a marker file can tell a new process how long it has been going on. There is one marker per
 * length of the hold period, which nearly all contexts share. The markers only affect the status, so errors are logged and ignored.
 */
export class InterruptedHolds {
  /** By hold period: when an earlier process began the hold, in milliseconds since the epoch. Undefined if none did, or if it has ended. */
  readonly #beganAtMs = new Map<number, Promise<number | undefined>>()
  readonly #ended = new Set<number>()
  readonly #startedMs: number

  constructor(private readonly options: Pick<ClusterDeps, 'markers' | 'clock' | 'log'>) {
    this.#startedMs = options.clock.monotonicMs()
  }

  /**
   * Records the progress of a context's hold, which began at the monotonic time `sinceMs`. Returns why deletion is suspended if restarts
   * have prolonged the hold for too long, and otherwise undefined. Never rejects.
   */
  async observe(periodMs: number, sinceMs: number): Promise<string | undefined> {
    const { clock } = this.options
    if (this.#ended.has(periodMs)) return undefined
    if (clock.monotonicMs() - sinceMs >= periodMs) return this.#end(periodMs).catch(this.#ignore)
    // A hold that began this late is due to a new retention time, and not to a restart.
    if (sinceMs - this.#startedMs >= STABILITY_WINDOW_MS_MAX) return undefined
    if (!this.#beganAtMs.has(periodMs))
      this.#beganAtMs.set(periodMs, this.#begin(periodMs).catch(this.#ignore))
    const beganAtMs = await this.#beganAtMs.get(periodMs)
    if (beganAtMs === undefined || clock.now() - beganAtMs < REPORTED_AFTER_MS) return undefined
    return `the leader has not stayed up for a whole hold period since ${new Date(beganAtMs).toISOString()}. Keep it running. Deletion resumes once it has been up for an hour, or for the retention time if that is shorter`
  }

  async #begin(periodMs: number): Promise<number | undefined> {
    const { markers, clock } = this.options
    const [earlier] = await this.#markersOf(periodMs)
    if (earlier !== undefined) return Number(earlier.split('-')[1]) || undefined
    await markers.set('holding', `${periodMs}-${Math.floor(clock.now())}`)
    return undefined
  }

  async #end(periodMs: number): Promise<undefined> {
    this.#ended.add(periodMs)
    await this.#beganAtMs.get(periodMs)
    for (const id of await this.#markersOf(periodMs)) await this.options.markers.remove('holding', id)
  }

  async #markersOf(periodMs: number): Promise<string[]> {
    return (await this.options.markers.list('holding')).filter(id => id.startsWith(`${periodMs}-`))
  }

  readonly #ignore = (error: unknown): undefined => {
    this.options.log.debug({ reason: reasonOf(error) }, 'failed to record the hold period of deletion by age')
  }
}
