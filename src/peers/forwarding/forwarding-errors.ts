import type { CallRoute } from '../../wire/grpc/index.js'
import { type ErrorCode, GrpcStatus, ServerError, unknownOutcomeError } from '../../wire/index.js'

/** Returns whether the connection to the peer was lost or could not be established (see `NodeCallListener.onFail`). */
export function isConnectionFailure(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-1500')
}

/** Returns whether the error is "not the leader" or "no leader". Both guarantee that nothing was stored, so a retry is safe. */
export function isLeadershipError(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-1100', 'AXONIQ-2100')
}

/** Returns whether the node cannot serve the call at present, for example because the context's plugins are changing. Nothing was stored. */
export function isNotServed(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-1400')
}

/**
 * Returns whether an error from a peer guarantees that the call had no effect. This is true of a leadership error, of a rejection because
 * the peer does not serve the context, and of a connection failure with `isUnprocessed` set.
 */
export function isSafeToRetry(error: ServerError, isUnprocessed: boolean): boolean {
  return (
    isLeadershipError(error) ||
    hasCode(error, 'AXONIQ-1302', 'AXONIQ-1400', 'AXONIQ-6000') ||
    (isUnprocessed && isConnectionFailure(error))
  )
}

/** Returns whether the error is "no leader", which a node reports only after it has already waited for an election. */
export function isNoLeader(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-2100')
}

/** Returns whether the call may or may not have been executed. */
export function isOutcomeUnknown(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-10003')
}

/** Creates the error for a call that no node can currently serve: AXONIQ-2100 for the leader route, otherwise AXONIQ-1400. */
export function noRouteError(context: string, route: CallRoute): ServerError {
  return route === 'leader'
    ? new ServerError(
        'AXONIQ-2100',
        `Context ${context} currently has no leader. An election requires a majority of the primaries to be running with their replicas intact. Retry, on another node if this one may be cut off. If the problem persists, run "myelin cluster" to see the cause and the remedy`
      )
    : new ServerError('AXONIQ-1400', `No node that stores context ${context} is reachable from this node`)
}

/** Converts a peer's error for the client of a write. If the peer was lost after the request had left this node, the outcome is unknown. */
export function toWriteError(peer: string, error: ServerError, isUnprocessed: boolean): ServerError {
  // The generic code would leave the outcome open.
  if (isUnprocessed && error.status === GrpcStatus.UNIMPLEMENTED)
    return new ServerError('AXONIQ-1002', error.message, { status: error.status })
  return isConnectionFailure(error) && !isUnprocessed
    ? unknownOutcomeError(`${peer} was lost before it responded`, error)
    : error
}

export function streamLostError(node: string, { message }: Error): ServerError {
  return new ServerError(
    'AXONIQ-1500',
    `Node ${node}, which was serving this stream, was lost (${message}). Reopen the stream from where it ended`
  )
}

export function streamMovedError(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `Another node now serves the streams of context ${context}. Reopen this stream from where it ended`
  )
}

export function streamCutOffError(context: string, node: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `Node ${node} cannot reach the leader of context ${context}, and receives no new events. Reopen this stream from where it ended, on another node if possible`
  )
}

function hasCode(error: unknown, ...codes: readonly ErrorCode[]): boolean {
  return error instanceof ServerError && codes.includes(error.code)
}
