import type { CallMetadata, GrpcMethod } from '../../grpc/index.js'
import type { GrpcStatus } from '../../grpc-status.js'
import type { AwaitedBytes } from './awaited-bytes.js'
import type { CallFault } from './call-fault.js'

/** Receives the events of a call from its transport, in order. None follows `onFault`, `onGone` or our own `finish`. */
export interface CallListener {
  /** One message, a view of what was read. */
  onMessage(message: Buffer): void
  /** The caller has half-closed. Where that commits, the transport has first checked that no cancellation follows it. */
  onEnd(): void
  /** The caller sent invalid gRPC, or more than is allowed. The listener has to finish the call. */
  onFault(fault: CallFault): void
  /** The caller or its connection is gone, or its deadline has passed. Return true if work goes on, and call `release` after it. */
  onGone(): boolean
  /** After `write` has returned false: the listener may write again. */
  onDrain(): void
}

/** A call as a transport carries it: messages both ways, and one status. */
export interface TransportCall {
  readonly metadata: CallMetadata
  readonly peer: string
  /** Counts messages that wait for the half-close. Undefined: they are not limited. */
  readonly awaited: AwaitedBytes | undefined
  /** What is written from now on does not arrive. */
  readonly isGone: boolean
  /** Before `start`: lowers the size that a message of this call may have, compressed or not. */
  limitMessages(bytesMax: number): void
  /** Begins to deliver messages. */
  start(listener: CallListener, kind: GrpcMethod['kind']): void
  /**
   * Delivers no messages until `resume`. Meanwhile flow control stops the caller. `isStranger`: the caller is not identified yet, so
   * its call also fails if it adds to `awaited` beyond the limit.
   */
  pause(isStranger?: boolean): void
  resume(): void
  /** False: write no more until `onDrain`. This message is sent all the same. */
  write(message: Buffer): boolean
  /** Written bytes that are not sent yet; undefined: unknown. */
  readonly unsentBytes?: number | undefined
  /** See StreamCall.occupy. Absent: the transport does not count memory. */
  occupy?(bytes: number): void
  /** Ends the call after the messages that were written. `errorCode` goes into the trailer AxonIQ-ErrorCode. */
  finish(status: GrpcStatus, description: string, errorCode?: string): void
  release(): void
}
