import type { QueryRequestHead } from '../../wire/index.js'
import type { QueryHandler } from './query-handler.js'

/** A query that handlers have not finished. It came from a caller of this node, or from another node. */
export interface RunningQuery {
  readonly head: QueryRequestHead
  /** The `QueryRequest`. */
  readonly request: Buffer
  readonly receivedAtMs: number
  /** A streaming query gets responses from only one handler, and may never end. */
  readonly isStreaming: boolean
  /** Of a streaming query: one handler has answered, and only that handler continues. */
  readonly hasSource: boolean
  /** Ids of the clients that have not completed it. */
  handlers(): Iterable<string>
  /** Takes a `QueryResponse`. False: it is not wanted. */
  respond(handler: QueryHandler, response: Buffer, isError: boolean): boolean
  /** A handler has sent all its responses. */
  complete(handler: QueryHandler): void
  /** Ends it with an error; its handlers are told to stop. */
  terminate(error: unknown): void
  /** The whole query has taken too long. */
  timeOut(limitMs: number): void
  /** Stops waiting for handlers that have not got the query in time. */
  expireWaiting(): void
}
