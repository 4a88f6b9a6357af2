/**
 * Carries calls to a server. Everything outside `grpc/` is written against this interface. A channel decides which node, context and
 * credentials its calls use.
 */
export interface Channel {
  /**
   * Opens a call of the rpc at `path`, such as `/io.axoniq.axonserver.grpc.event.EventStore/AppendEvent`. Every rpc is treated as a duplex
   * stream of encoded messages. A rejection guarantees that the server has executed nothing; the client retries a `ConnectionError`.
   */
  open(path: string, listener: ChannelListener): Promise<ChannelCall>
  /** Opens an account for a message that the client holds beyond its next read. Only a channel that counts memory has this method. */
  reserve?(): HeldMemory
  /** Clients of one caller share the snapshots of states only within a scope. Defaults to the client's name. */
  readonly snapshotScope?: string
  /** Releases the channel. The client has already cancelled its calls, and opens no more. */
  close(): Promise<void>
}

/** The memory of one message, in bytes. */
export interface HeldMemory {
  /** Charges the bytes if they fit. Otherwise returns false, and `refuse` says why. */
  tryCharge(bytes: number): boolean
  refuse(bytes: number): string
  /** Charges memory that has been allocated already. */
  charge(bytes: number): void
  release(bytes: number): void
  /** Sets what to do if the memory is needed elsewhere. */
  onEvict(listener: () => void): void
  /** Lets the node that the client runs in wait for the events that are held now, or have them dropped, after an erasure. */
  holder?: { whileHolding(): Iterable<void>; discard(): void } | undefined
  close(): void
}

/** The sending side of a call. The client calls none of these methods after `onEnd` or `cancel`. */
export interface ChannelCall {
  /** Sends a request. Returns false to apply backpressure, in which case `onDrain` follows. */
  write(message: Buffer): boolean
  /** Half-closes the call. */
  end(): void
  /** Abandons the call. The listener ignores anything that still arrives. */
  cancel(): void
  /** Asks the server to stop sending until `resume`. Messages that are under way may still arrive. */
  pause(): void
  resume(): void
  /**
   * Asks for one response or the end of the call, and says that the previous response is no longer needed. A channel that has this method
   * may deliver nothing before it is called.
   */
  pull?(): void
}

/** The receiving side of a call. Its methods never throw, and may be called at any time, even before `open` has resolved. */
export interface ChannelListener {
  /** Receives a response. The client keeps the buffer, so the channel must not reuse it. */
  onMessage(message: Buffer): void
  onDrain(): void
  /** Ends the call, successfully unless there is a `failure`. */
  onEnd(failure?: CallFailure): void
  /** Announces that the call's connection will close soon. A long-running call should finish, and continue in a new call. */
  onMove(): void
}

export interface CallFailure {
  /** The server's error code, or `AXONIQ-3001` if the call was lost. */
  readonly errorCode: string
  /** The server's exact description, which is all that identifies a failed append condition. */
  readonly description: string
}
