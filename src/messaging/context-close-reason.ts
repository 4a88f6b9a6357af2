import { GrpcStatus, ServerError } from '../wire/index.js'
import { nodeStoppingError } from './shutdown-gate.js'

/** Describes why this node stops serving a context. */
export interface ContextCloseReason {
  readonly reason: string
  /** The error with which the context's queries and links end. */
  readonly error: ServerError
  /** The error with which its handler streams and platform streams end. The status determines how soon the client reopens them. */
  readonly streamError: ServerError
}

/** Returns the close reason for a context that has been deleted. */
export function contextRemovedReason(context: string): ContextCloseReason {
  const error = new ServerError('AXONIQ-1302', `Context ${context} has been removed.`)
  // Test suites delete a context and create it again at once. The Java connector reopens a stream 5 s after NOT_FOUND, 0.5 s after ABORTED.
  const streamError = new ServerError(error.code, error.message, { status: GrpcStatus.ABORTED })
  return { reason: 'context removed', error, streamError }
}

/** Returns the close reason for a context that has moved to other nodes. Its status, UNAVAILABLE, makes clients reconnect at once. */
export function contextMovedReason(context: string): ContextCloseReason {
  const message = `This node no longer serves clients of context ${context}. Connect to another node.`
  const error = new ServerError('AXONIQ-1400', message)
  return { reason: 'the node no longer serves clients of the context', error, streamError: error }
}

/** Returns the close reason for all contexts of a node that is stopping. */
export function nodeStoppedReason(): ContextCloseReason {
  const error = nodeStoppingError()
  return { reason: 'server stopped', error, streamError: error }
}
