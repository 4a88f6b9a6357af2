import type { Timer } from '../../../kernel/index.js'
import type { Succession } from '../leadership/succession.js'
import type { SharedResources } from '../shared.js'

/** With the default timeouts, a round lasts 25 ms. */
const ROUNDS_PER_TICK = 4
/** A successor's turn lasts long enough for it to repeat its pre-vote once. */
const TURN_ROUNDS_MIN = 2

/**
 * Throttles the campaigns of the groups whose leader has exited, so that a node with many groups causes no election storm. Each round starts at
 * most `campaignsPerRoundMax` of them. It counts rounds instead of time, so a busy node slows down rather than skip turns.
 */
export class FailoverScheduler {
  readonly #running = new Set<Succession>()
  #timer: Timer | undefined

  constructor(private readonly shared: SharedResources) {}

  /** Begins the successions of all groups that one node led. */
  begin(successions: readonly Succession[]): void {
    const { ticks, limits, metrics } = this.shared
    const timing = {
      // The first successor may have all of these groups in its queue.
      turnRounds: TURN_ROUNDS_MIN + Math.ceil(successions.length / limits.campaignsPerRoundMax),
      roundsMax: ticks.electionTicks * ROUNDS_PER_TICK
    }
    metrics.failovers += successions.length
    for (const succession of successions) if (succession.begin(timing)) this.#running.add(succession)
    if (this.#timer === undefined) this.#runRound()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#running.clear()
  }

  #runRound(): void {
    const { clock, ticks, limits, metrics } = this.shared
    for (const succession of this.#running) {
      const state = succession.nextRound()
      if (state !== 'running') this.#running.delete(succession)
      if (state === 'expired') metrics.failoversExpired++
    }
    const due = [...this.#running]
      .filter(({ overdueRounds }) => overdueRounds >= 0)
      .sort((a, b) => b.overdueRounds - a.overdueRounds)
      .slice(0, limits.campaignsPerRoundMax)
    for (const succession of due) succession.campaign()
    metrics.failoverCampaigns += due.length
    metrics.failoversPending = this.#running.size
    this.#timer =
      this.#running.size === 0
        ? undefined
        : clock.after(ticks.tickMs / ROUNDS_PER_TICK, () => this.#runRound())
  }
}
