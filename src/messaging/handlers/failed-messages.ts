// The dashboard's page imports these types, so this file must not depend on Node.js.

/** Why the server failed a message. `refused` covers limits, invalid messages and responses, and rejections by an interceptor. */
export type FailureReason = 'no_handler' | 'timeout' | 'handler_lost' | 'interceptor_failed' | 'refused'

/** The messages with one name that failed for one reason. Nodes exchange it as JSON, so its members must not be renamed. */
export interface FailedMessages {
  readonly context: string
  readonly kind: 'command' | 'query' | 'subscription_query'
  /** Empty if the message has no name, or is too malformed to tell. */
  readonly name: string
  readonly reason: FailureReason
  readonly count: number
  /** The code and the text of the latest error. For a refusal, it is only the code, except in release 0.5. */
  readonly lastError: string
  /** The text of a recent refusal, which an interceptor may have written. */
  readonly quote?: string | undefined
  /** The time of the latest error, in milliseconds since the epoch. */
  readonly lastAtMs: number
}
