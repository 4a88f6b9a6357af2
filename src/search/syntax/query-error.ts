import { ServerError } from '../../wire/index.js'

/** A fault of a query. `at` is the offset in its text; the message counts from 1. */
export class QueryError extends ServerError {
  constructor(at: number, reason: string) {
    super('AXONIQ-2511', `At character ${at + 1} of the query: ${reason}`)
  }
}
