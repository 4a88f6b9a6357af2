import { ServerError } from '../../wire/index.js'

/** An error in a query (AXONIQ-2511). `at` is a zero-based offset into the query; the message reports it one-based. */
export class QueryError extends ServerError {
  constructor(at: number, reason: string) {
    super('AXONIQ-2511', `At character ${at + 1} of the query: ${reason}`)
  }
}
