import type { ServerResponse } from 'node:http'
import { type Clock, yieldToEventLoop } from '../../src/kernel/index.js'
import type { LimitMeters } from './meters/limit-meters.js'

/** No further handler starts in an event loop iteration once this much time has been spent on starting others. */
const SLICE_MS = 10
/** A caller keeps its turn for this long. With one request per turn, cheap requests would be paced by the costliest. */
const TURN_MS = 4

/**
 * Decides when the handlers of one port start, so that a burst of costly requests cannot stall the node. Callers take turns. The queue
 * holds at most one request per connection, which stays charged to its caller.
 */
export class HandlerQueue {
  /** The waiting requests of each caller, in the order of the callers' next turns. */
  readonly #callers = new Map<string, Set<() => void>>()
  /** The time that the first of `#callers` has used in its turn. */
  #turnSpentMs = 0
  #isRunning = false

  constructor(
    private readonly clock: Clock,
    private readonly meters: LimitMeters
  ) {}

  /** Calls `start` when it is the request's turn, unless the caller disconnects first. */
  add(caller: string, response: ServerResponse, start: () => void): void {
    // A pipelined request must wait until the socket is assigned to its response. If its handler started earlier, a disconnect would not
    // emit the `close` event that stops the handler.
    if (response.socket === null) {
      response.once('socket', () => this.add(caller, response, start))
      return
    }
    if (response.socket.destroyed) return
    const waiting = this.#callers.get(caller) ?? new Set()
    const leave = () => {
      response.off('close', leave)
      waiting.delete(takeTurn)
      this.meters.waiting--
    }
    const takeTurn = () => {
      leave()
      start()
    }
    response.on('close', leave)
    this.#callers.set(caller, waiting.add(takeTurn))
    this.meters.waiting++
    if (!this.#isRunning) void this.#run()
  }

  /** The first slice starts at once, so that an idle node responds before it reads the FIN of a client that half-closes. */
  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#callers.size > 0) {
      const untilMs = this.clock.monotonicMs() + SLICE_MS
      while (this.#callers.size > 0 && this.clock.monotonicMs() < untilMs) await this.#startNext()
      await yieldToEventLoop(this.clock)
    }
    this.#isRunning = false
  }

  async #startNext(): Promise<void> {
    const [caller, waiting] = this.#callers.entries().next().value!
    const [takeTurn] = waiting
    const startMs = this.clock.monotonicMs()
    takeTurn?.()
    // A handler does its work in microtasks, all of which run before the next tick.
    await new Promise(resolve => process.nextTick(resolve))
    this.#turnSpentMs += this.clock.monotonicMs() - startMs
    if (waiting.size > 0 && this.#turnSpentMs < TURN_MS) return
    this.#turnSpentMs = 0
    this.#callers.delete(caller)
    if (waiting.size > 0) this.#callers.set(caller, waiting)
  }
}
