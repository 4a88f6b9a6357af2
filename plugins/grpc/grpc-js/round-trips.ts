import type { Http2Session } from 'node:http2'

const bySession = new WeakMap<Http2Session, RoundTrips>()

/** Sends a PING and runs `task` once it is acknowledged. By then, everything the client sent before receiving the PING has arrived. */
export function afterRoundTrip(session: Http2Session | undefined, task: () => void): void {
  if (session === undefined || session.destroyed) {
    setImmediate(task)
    return
  }
  const trips = bySession.get(session) ?? new RoundTrips(session)
  bySession.set(session, trips)
  trips.after(task)
}

/** Keeps at most one PING in flight. Tasks that are added in the meantime share the next PING. */
class RoundTrips {
  #waiting: (() => void)[] = []
  #isInFlight = false

  constructor(private readonly session: Http2Session) {}

  after(task: () => void): void {
    this.#waiting.push(task)
    this.#sendPing()
  }

  #sendPing(): void {
    if (this.#isInFlight || this.#waiting.length === 0) return
    const tasks = this.#waiting
    this.#waiting = []
    this.#isInFlight = true
    const end = () => {
      this.#isInFlight = false
      // Defer the tasks: Node.js sends a PING acknowledgment ahead of the other frames in a write, so a reset may follow immediately.
      for (const task of tasks) setImmediate(task)
      this.#sendPing()
    }
    if (this.session.destroyed) end()
    else this.session.ping(end)
  }
}
