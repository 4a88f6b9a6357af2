import type { Clock, Timer } from '../../../src/kernel/index.js'
import { InboundCalls, type InboundCallsOptions } from '../../../src/peers/index.js'
import type { FrameSocket } from '../sockets/frame-socket.js'
import type { LaneHandler } from './inbound-connection.js'

export interface InboundCallLaneOptions extends InboundCallsOptions {
  readonly clock: Clock
  /** The connection is closed if the caller sends nothing for this long. Callers ping at a shorter interval. */
  readonly silentMsMax: number
}

const CHECKS = 3

/** Serves the calls that a peer makes on one inbound connection. */
export class InboundCallLane extends InboundCalls implements LaneHandler {
  readonly #idleTimer: Timer
  #bytesRead = 0
  #silentChecks = 0

  constructor(
    private readonly frames: FrameSocket,
    options: InboundCallLaneOptions,
    private readonly onClosed: (lane: InboundCallLane) => void
  ) {
    super({ write: buffers => frames.writeAll(buffers) }, options)
    this.#idleTimer = options.clock.every(options.silentMsMax / CHECKS, () => this.#check())
  }

  onEnd(): void {
    this.#idleTimer.cancel()
    this.onBroken('the connection was closed')
    this.onClosed(this)
  }

  /** Closes a silent connection. It takes several idle checks in a row, so that a pause of this process is not blamed on the caller. */
  #check(): void {
    const { bytesRead } = this.frames
    if (bytesRead > this.#bytesRead) this.#silentChecks = 0
    else if (++this.#silentChecks >= CHECKS)
      this.frames.refuse(new Error('The connection timed out because the caller sent nothing'))
    this.#bytesRead = bytesRead
  }
}
