import type { Reservation } from '../../kernel/index.js'

/** The sending side of a stream to one client. A gRPC `StreamCall` implements this interface. */
export interface OutboundStream {
  /** See `ServerCall.memory`. */
  readonly memory: Reservation
  /** See `ServerCall.peer`. */
  readonly peer?: string
  /** Sends one message. Returns false to signal backpressure; the message is accepted either way. */
  write(message: Buffer): boolean
  /** Number of bytes written but not yet sent, or undefined if the transport does not report it. */
  readonly unsentBytes?: number | undefined
  /** Ends the stream normally. */
  end(): void
  /** Ends the stream with an error. */
  fail(error: unknown): void
}
