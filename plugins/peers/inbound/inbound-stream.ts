import type { OpenedFrame } from '../../../src/peers/index.js'

/** Handles the frames after the greeting on a connection. */
export interface InboundStream {
  onFrame(frame: OpenedFrame): void
  onDrain?(): void
  /** The frame with which this node ends the connection when it stops. */
  farewell?(): Buffer
  /** The connection has ended. */
  onEnd(): void
}

export interface InboundStats {
  frames: number
  messages: number
  bytes: number
  /** Connections that this node has refused or dropped. */
  refused: number
}
