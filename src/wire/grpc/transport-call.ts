import type { ContentHolder, Reservation } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { GrpcStatus } from '../grpc-status.js'
import type { CallMetadata, GrpcMethod, MessageBatch, OversizeReader } from './service-api.js'

/** Receives the events of a call from its transport, in order. No event follows `onError`, `onAbort` or a call to `finish`. */
export interface CallListener {
  /** Whether the call is a write that has reached its service. The transport must then not end it with a refusal of its own. */
  readonly mayHaveWritten?: boolean
  /** Delivers one message, as a view of the read buffer. */
  onMessage(message: Buffer): void
  /** Called when the client half-closes. If the half-close commits the call, the transport has already ruled out a cancellation. */
  onEnd(): void
  /** Called when the client violates the gRPC protocol or exceeds a limit. The listener must finish the call. */
  onError(error: Error): void
  /** Called on cancellation, connection loss or deadline expiry. Return true if work continues, and call `release` when it finishes. */
  onAbort(): boolean
  /** Called when the listener may write again after `write` returned false. */
  onDrain(): void
  /** See `StreamListener.onOversize`. If there is no reader, `onError` follows. */
  onOversize?(error: Error): OversizeReader | undefined
}

/**
 * A call as its transport exposes it, whether HTTP/2, a peer connection or the process itself: messages in each direction, then a status.
 * Its content is the unsent responses. `discard` aborts the listener, and fails even a call that has been finished.
 */
export interface TransportCall extends ContentHolder {
  readonly metadata: CallMetadata
  readonly peer: string
  /** Set for a call from a plugin or a peer, whose caller has already been authenticated. */
  readonly rights?: CallRights
  readonly isFromPeer?: boolean
  /** The caller's address, if that is not the one in `peer`. */
  readonly from?: string | undefined
  /** See `ServerCall.memory`. Over HTTP/2, it starts out charged to the unauthenticated owner of the connection. */
  readonly memory: Reservation
  /** Whether the stream has closed, so that further writes are discarded. */
  readonly isAborted: boolean
  /** Starts delivering messages. `messageBytesMax` lowers their maximum size for this call, both compressed and decompressed. */
  start(listener: CallListener, kind: GrpcMethod['kind'], messageBytesMax?: number): void
  /**
   * Stops delivering messages until `resume`, so that flow control applies backpressure to the client. Set `isUnauthenticated` while the
   * client is still being authenticated. With that flag, the call fails if it exceeds its memory limit, even while paused.
   */
  pause(isUnauthenticated?: boolean): void
  resume(): void
  /** Sends one message. Returns false if the send buffer is full. The message is still sent, but wait for `onDrain` before sending more. */
  write(message: Buffer): boolean
  /** See `StreamCall.writeBatch`. */
  writeBatch?(batch: MessageBatch): boolean
  /** Bytes written but not yet sent, if known. */
  readonly unsentBytes?: number | undefined
  /** Discards a finished call whose client is not reading the rest of the response. The transport may close the whole connection. */
  evict(reason: string): void
  /** Ends the call after all written messages. `errorCode` is sent in the `AxonIQ-ErrorCode` trailer. A peer is sent the `cause` instead. */
  finish(status: GrpcStatus, description: string, errorCode?: string, cause?: unknown): void
  /** Reports that the work has finished that continued after `onAbort`. */
  release?(): void
}
