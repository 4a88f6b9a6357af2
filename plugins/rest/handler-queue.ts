import type { ServerResponse } from 'node:http'
import { type Clock, yieldToEventLoop } from '../../src/kernel/index.js'
import type { LimitMeters } from './meters/limit-meters.js'

/** No further handler starts in an event loop iteration once this much time has been spent on starting others. */
const SLICE_MS = 10

/**
 * Decides when the handlers of one port start, so that a burst of costly requests cannot stall the node. Callers take turns. The queue
 * holds at most one request per connection, which stays charged to its caller.
 */
export class HandlerQueue {
  /** The waiting requests of each caller, in the order of the callers' next turns. */
  readonly #callers = new Map<string, Set<() => void>>()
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

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#callers.size > 0) {
      await yieldToEventLoop(this.clock)
      const untilMs = this.clock.monotonicMs() + SLICE_MS
      while (this.#callers.size > 0 && this.clock.monotonicMs() < untilMs) {
        this.#startNext()
        // A handler does its work in microtasks, all of which run before the next tick.
        await new Promise(resolve => process.nextTick(resolve))
      }
    }
    this.#isRunning = false
  }

  #startNext(): void {
    const [caller, waiting] = this.#callers.entries().next().value!
    const [takeTurn] = waiting
    this.#callers.delete(caller)
    if (waiting.size > 1) this.#callers.set(caller, waiting)
    takeTurn?.()
  }
}
