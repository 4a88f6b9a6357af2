import { ServerError } from '../../../../../src/wire/index.js'

/** An error in a query (AXONIQ-2511). `at` is a zero-based offset into the query; the message reports it one-based. */
export class QueryError extends ServerError {
  constructor(at: number, reason: string) {
    super('AXONIQ-2511', `At character ${at + 1} of the query: ${reason}`)
  }
}

/** Returns whether evaluation stopped at a memory limit (AXONIQ-2002), which says nothing about the query's result. */
export function isLimitError(error: unknown): boolean {
  return error instanceof ServerError && error.code === 'AXONIQ-2002'
}
