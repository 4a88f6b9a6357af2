import type { OpenedFrame } from '../../../src/peers/index.js'

/** Handles the frames of an inbound connection after the handshake. */
export interface LaneHandler {
  onFrame(frame: OpenedFrame): void
  onDrain?(): void
  /** Returns the last frame to send when this node shuts down. */
  goodbye?(): Buffer
  /** Called when the connection has closed. */
  onEnd(): void
}

export interface InboundStats {
  frames: number
  messages: number
  bytes: number
  /** Connections that this node rejected or evicted. */
  refused: number
}
