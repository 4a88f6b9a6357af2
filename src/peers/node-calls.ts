import { token } from '../kernel/index.js'
import type { ServerError } from '../wire/index.js'

/** Where a node listens for other nodes. */
export interface PeerAddress {
  readonly host: string
  readonly port: number
}

/** A node by its name, or the node that listens at an address. A new node knows an address before it knows a name. */
export type PeerTarget = string | AddressTarget

interface AddressTarget extends PeerAddress {
  /** Greets as a node without a cluster, so that a node of another cluster answers too. Token and certificate are checked as ever. */
  readonly inAnyCluster?: true
}

export interface NodeCallRequest {
  /** `/package.Service/Method`: of a service for clients, or of a `NodeService`. */
  readonly path: string
  /** `default`, unless given. */
  readonly context?: string
  /** `messages`, unless given. Calls with much data use `data`, so that they do not delay the others. */
  readonly lane?: 'messages' | 'data'
  /** The client on whose behalf the node calls, from `encodeCaller`. */
  readonly caller?: string
}

/** A call to another node, with the shape of the gRPC boundary (`src/wire/grpc/boundary.ts`) seen from the caller. */
export interface OutgoingCall {
  /** Sends one message. False: stop writing until `onDrain`; this message is still sent. */
  write(message: Buffer): boolean
  /** Half-closes the call. If the method commits at the half-close, this commits. */
  end(): void
  /** Ends the call at once. The listener gets no more events; the service on the other node gets `onCancel`. */
  cancel(): void
  /** Delivers no messages until `resume`. The other side can send at most one window of bytes meanwhile. */
  pause(): void
  resume(): void
}

/** Events of a call, in order. The last one is either `onEnd` or `onFail`. None comes before `open` has returned. */
export interface NodeCallListener {
  onMessage(message: Buffer): void
  /** The service has ended the call with status OK. */
  onEnd(): void
  /**
   * With the code and the message of the service; or AXONIQ-1500 where the connection broke or could not be made. `isCertain` is
   * true where the request has certainly had no effect, because nothing of it was sent, or no service of the other node was called.
   */
  onFail(error: ServerError, isCertain: boolean): void
  onDrain?(): void
}

/** Calls from this node to others. */
export interface NodeCalls {
  open(target: PeerTarget, request: NodeCallRequest, listener: NodeCallListener): OutgoingCall
}

export const NodeCalls = token<NodeCalls>('peers/NodeCalls@1')
