import { type Reservation, token } from '../kernel/index.js'
import type { ServerError } from '../wire/index.js'

/** The address at which a node accepts peer connections. */
export interface PeerAddress {
  readonly host: string
  readonly port: number
}

/** The target of a call: a node name or an address. A joining node calls by address, because it does not know any node names yet. */
export type PeerTarget = string | AddressTarget

interface AddressTarget extends PeerAddress {
  /** Omits the cluster ID from the handshake, so that nodes of other clusters respond. The token and certificate are still checked. */
  readonly inAnyCluster?: true
}

export interface NodeCallRequest {
  /** The path of a client-facing method or a `NodeService` method, as `/package.Service/Method`. */
  readonly path: string
  /** Defaults to `default`. */
  readonly context?: string
  /** Defaults to `messages`. Bulk calls use `data`, so that they do not delay other calls. */
  readonly lane?: 'messages' | 'data'
  /** The client on whose behalf this node is calling, as returned by `encodeCaller`. */
  readonly caller?: string
  /** The client's memory. If set, the call's buffered messages are charged to it, instead of counting towards the connection's limits. */
  readonly memory?: Reservation
}

/** A call to another node: the client-side counterpart of `StreamCall`. */
export interface OutgoingCall {
  /** Sends one message. Returns false on backpressure. The message is still sent, but the caller must wait for `onDrain` to send more. */
  write(message: Buffer): boolean
  /** Half-closes the call. Some methods treat this as the signal to commit. */
  end(): void
  /** Cancels the call immediately. The listener receives no more events, and the remote service receives `onCancel`. */
  cancel(): void
  /** Stops delivering messages until `resume`. The peer can send at most one flow-control window in the meantime. */
  pause(): void
  resume(): void
  /** Yields until the messages that have arrived during a pause have been delivered. See `ContentHolder`. */
  whileHolding?(): Iterable<void>
}

/** Receives the events of a call in order, ending with either `onEnd` or `onFail`. No event is delivered before `open` returns. */
export interface NodeCallListener {
  onMessage(message: Buffer): void
  /** Called when the service has completed the call with status OK. */
  onEnd(): void
  /**
   * Called with the service's error, or with AXONIQ-1500 if the connection was lost or could not be established. `isUnprocessed` is true if
   * the request is guaranteed to have had no effect, because none of it was sent or the peer did not invoke a service.
   */
  onFail(error: ServerError, isUnprocessed: boolean): void
  onDrain?(): void
}

/** Opens calls from this node to its peers. */
export interface NodeCalls {
  open(target: PeerTarget, request: NodeCallRequest, listener: NodeCallListener): OutgoingCall
}

export const NodeCalls = token<NodeCalls>('peers/NodeCalls@1')
