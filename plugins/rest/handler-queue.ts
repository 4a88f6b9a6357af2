import type { ServerResponse } from 'node:http'
import type { Owner, Scheduler } from '../../src/kernel/index.js'
import type { LimitMeters } from './meters/limit-meters.js'

/**
 * Starts the handlers of one port, and sends their responses, when it is their caller's turn. At most one request per connection waits. It
 * stays charged to its caller, and is dropped if the caller disconnects.
 */
export class HandlerQueue {
  constructor(
    private readonly scheduler: Scheduler,
    private readonly meters: LimitMeters
  ) {}

  /** Calls `start` in turn. An idle node does so at once, so that it responds before it reads the FIN of a client that half-closes. */
  async start(owner: Owner, response: ServerResponse, start: () => void): Promise<void> {
    // A pipelined request must wait until the socket is assigned to its response. If its handler started earlier, a disconnect would not
    // emit the `close` event that stops the handler.
    if (response.socket === null) await new Promise(resolve => response.once('socket', resolve))
    if (response.req.socket.destroyed) return
    if (this.scheduler.mayStart()) return start()
    this.meters.waiting++
    const hasTurn = await this.#nextTurn(owner, response)
    this.meters.waiting--
    if (hasTurn) start()
  }

  /** Calls `send` in turn, because handlers that wait for the same thing all return at once. Returns false if the request was dropped. */
  async respond(owner: Owner, response: ServerResponse, send: () => void): Promise<boolean> {
    if (response.destroyed) return false
    const hasTurn = this.scheduler.mayFinish() || (await this.#nextTurn(owner, response))
    if (hasTurn) send()
    return hasTurn
  }

  /** Returns false if the caller has disconnected first. */
  async #nextTurn(owner: Owner, response: ServerResponse): Promise<boolean> {
    const closed = new AbortController()
    const abort = () => closed.abort()
    response.on('close', abort)
    try {
      await this.scheduler.nextTurn(owner, closed.signal)
      return true
    } catch {
      return false
    } finally {
      response.off('close', abort)
    }
  }
}
