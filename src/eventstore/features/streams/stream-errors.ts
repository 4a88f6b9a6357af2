import { GrpcStatus, ServerError } from '../../../wire/index.js'

const QUOTED_LENGTH_MAX = 100

export function invalidRequest(message: string): ServerError {
  return new ServerError('AXONIQ-2311', message)
}

export function unknownStream(context: string, id: string): ServerError {
  return new ServerError(
    'AXONIQ-2311',
    `Context ${context} has no persistent stream ${quoted(id)}. Correct the id, or create the stream first`,
    { status: GrpcStatus.NOT_FOUND }
  )
}

/** Clients open a stream again only after an error. */
export function notServedHere(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `This node does not serve the persistent streams of context ${context} any more. Open the stream again: it goes on after the last acknowledged event`
  )
}

/** A text of a client, short enough for a message. */
export function quoted(text: string): string {
  return JSON.stringify(text.slice(0, QUOTED_LENGTH_MAX))
}
