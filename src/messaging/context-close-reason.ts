import { ServerError } from '../wire/index.js'

/** Describes why this node stops serving a context. */
export interface ContextCloseReason {
  readonly reason: string
  /** The error with which the context's open calls end. */
  readonly error: ServerError
}

/** Returns the close reason for a context that has been deleted. */
export function contextRemovedReason(context: string): ContextCloseReason {
  const error = new ServerError('AXONIQ-1302', `Context ${context} has been removed.`)
  return { reason: 'context removed', error }
}

/** Returns the close reason for a context that has moved to other nodes. Its status, UNAVAILABLE, makes clients reconnect at once. */
export function contextMovedReason(context: string): ContextCloseReason {
  const message = `This node no longer serves clients of context ${context}. Connect to another node.`
  return {
    reason: 'the node no longer serves clients of the context',
    error: new ServerError('AXONIQ-1400', message)
  }
}
