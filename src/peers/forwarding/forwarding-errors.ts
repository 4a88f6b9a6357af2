import type { CallPlace } from '../../wire/grpc/index.js'
import { type ErrorCode, ServerError } from '../../wire/index.js'

/** The connection to the other node broke, or could not be made (`NodeCallListener.onFail`). */
export function isBroken(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-1500')
}

/** "Not the leader" and "no leader" promise that nothing was stored: the call may go to the next leader. */
export function isUndone(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-1100', 'AXONIQ-2100')
}

/**
 * The same for an error from another node. That node may also not have the context yet, or not any more. `isCertain`: the call has
 * certainly had no effect there.
 */
export function isUndoneThere(error: ServerError, isCertain: boolean): boolean {
  return (
    isUndone(error) ||
    hasCode(error, 'AXONIQ-1302', 'AXONIQ-1400', 'AXONIQ-6000') ||
    (isCertain && isBroken(error))
  )
}

/** A node answers "no leader" only after it has waited for one. */
export function hasWaited(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-2100')
}

/** The call may or may not have been executed. */
export function isUnknown(error: unknown): boolean {
  return hasCode(error, 'AXONIQ-10003')
}

export function noNode(context: string, place: CallPlace): ServerError {
  return place === 'leader'
    ? new ServerError(
        'AXONIQ-2100',
        `Context ${context} has no leader at the moment: it needs a majority of its primaries, each with its copy. Try again; if this lasts, "myelin cluster" says why, and what to do`
      )
    : new ServerError('AXONIQ-1400', `No node that stores context ${context} can be reached from this one`)
}

export function outcomeUnknown(node: string, { message }: Error): ServerError {
  return new ServerError(
    'AXONIQ-10003',
    `Outcome unknown: node ${node} was lost before it answered, and may have executed the request (${message}). Check before you repeat it`
  )
}

export function streamLost(node: string, { message }: Error): ServerError {
  return new ServerError(
    'AXONIQ-1500',
    `Node ${node}, which served this stream, was lost (${message}). Open it again from where it ended`
  )
}

export function streamMoved(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `Another node serves the streams of context ${context} now. Open this one again from where it ended`
  )
}

function hasCode(error: unknown, ...codes: readonly ErrorCode[]): boolean {
  return error instanceof ServerError && codes.includes(error.code)
}
