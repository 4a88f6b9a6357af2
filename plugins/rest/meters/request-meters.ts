import { type Clock, DurationTimer, type MetricsSource, timer } from '../../../src/kernel/index.js'

interface Route {
  readonly method: string
  readonly uri: string
  readonly status: number
  readonly durations: DurationTimer
}

/** Dashboards for Axon Server expect the maximum duration to cover the last three minutes. */
const WINDOW_MS = 3 * 60_000

/** Maximum number of distinct combinations of route, method and status. Normal use stays far below it. */
const ROUTES_MAX = 2000

/** Measures HTTP requests per route pattern, because the number of distinct paths is unbounded. Unmatched requests are grouped. */
export class RequestMeters implements MetricsSource {
  readonly #routes = new Map<string, Route>()

  constructor(private readonly clock: Clock) {}

  record(method: string, uri: string, status: number, durationMs: number): void {
    const key = `${method} ${status} ${uri}`
    let route = this.#routes.get(key)
    if (route === undefined) {
      if (this.#routes.size >= ROUTES_MAX) return
      route = { method, uri, status, durations: new DurationTimer(this.clock, WINDOW_MS) }
      this.#routes.set(key, route)
    }
    route.durations.record(durationMs)
  }

  /** Reports the request timers. Percentiles are omitted, because this metric has never included them. */
  *measurements() {
    for (const { method, uri, status, durations } of this.#routes.values()) {
      const tags = { method, uri, status: String(status), outcome: outcomeOf(status), exception: 'None' }
      const { durations: _, ...measurement } = timer('http.server.requests', 'HTTP requests', durations, tags)
      yield measurement
    }
  }
}

const OUTCOMES = ['INFORMATIONAL', 'SUCCESS', 'REDIRECTION', 'CLIENT_ERROR', 'SERVER_ERROR']

function outcomeOf(status: number): string {
  return OUTCOMES[Math.floor(status / 100) - 1] ?? 'UNKNOWN'
}
