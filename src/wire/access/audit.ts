import { isMessaging, isReadOnly, type Operation } from './operation.js'

/**
 * What a change does, as JSON values: its target, roles or destination. The audit log outlasts a shred, so it must never be a secret, the
 * content of an event or the subject of an erasure. The log truncates long values, and removes credentials from URLs.
 */
export type AuditDetails = Readonly<Record<string, unknown>>

/** What a gRPC method or an HTTP route declares. */
interface Declared {
  readonly operation?: Operation
  readonly audit?: unknown
}

/**
 * Returns whether the calls of a gRPC method are audited. Unless the method declares that, they are if its operation is neither a read nor
 * messaging. `AUTHENTICATED` and `OPEN` do not say what a method does, so it may change something.
 */
export function isAuditedMethod({ audit, operation = 'AUTHENTICATED' }: Declared): boolean {
  if (audit !== undefined) return audit !== false
  return (
    operation === 'AUTHENTICATED' ||
    operation === 'OPEN' ||
    !(isReadOnly(operation) || isMessaging(operation))
  )
}

/** Like `isAuditedMethod`, for a route. Its HTTP method and its operation must both be those of a read for it to count as one. */
export function isAuditedRoute({
  audit,
  method,
  operation
}: Declared & { readonly method: string; readonly operation: Operation }): boolean {
  if (audit !== undefined) return audit !== false
  if (isMessaging(operation) || method === 'OPTIONS') return false
  // `ADMINISTER_NODE` covers both viewing and changing the node's setup.
  return method !== 'GET' || !(isReadOnly(operation) || operation === 'ADMINISTER_NODE')
}
