import { GrpcStatus, ServerError } from '../../../wire/index.js'

const QUOTED_LENGTH_MAX = 100

export function invalidRequestError(message: string): ServerError {
  return new ServerError('AXONIQ-2311', message)
}

export function unknownStreamError(context: string, id: string): ServerError {
  return new ServerError(
    'AXONIQ-2311',
    `Context ${context} has no persistent stream ${quoteTruncated(id)}. Check the id, or create the stream first`,
    { status: GrpcStatus.NOT_FOUND }
  )
}

/** Creates the error that closes a stream when this node stops serving it. Clients reopen a stream only after an error. */
export function streamsNoLongerServedError(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `This node no longer serves the persistent streams of context ${context}. Reopen the stream to resume after the last acknowledged event`
  )
}

/** Truncates and quotes client-supplied text for use in a message. */
export function quoteTruncated(text: string): string {
  return JSON.stringify(text.slice(0, QUOTED_LENGTH_MAX))
}
