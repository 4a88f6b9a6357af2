import { token } from '../kernel/index.js'
import type { Credentials } from '../wire/index.js'

/** Identifies callers that are no registered application or user, on the port for clients and over HTTP. */
export interface Authenticator {
  /** For errors and the log. */
  readonly name: string
  /** Lower numbers are asked first; 0, unless given. Equal ones keep the order of their plugins. */
  readonly order?: number
  /**
   * Returns the caller, or undefined to pass to the next authenticator. A thrown `ServerError` with AXONIQ-1001 refuses the caller
   * without asking the next. After any other error, or 5 s without an answer, the caller is told to try again (AXONIQ-1500).
   */
  authenticate(request: AuthenticationRequest): Principal | undefined | Promise<Principal | undefined>
}

export const Authenticator = token<Authenticator>('access/Authenticator@1')

/** Has `user` and `password`, or at least one of `token`, `authorization` and `certificate`. */
export interface AuthenticationRequest extends Credentials {
  /** From the login page or HTTP Basic. The password is never empty. */
  readonly user?: string
  readonly password?: string
  /** Aborted when the answer is too late. */
  readonly signal: AbortSignal
}

export interface Principal {
  /** For the audit log and for errors; at most 255 characters. */
  readonly name: string
  /** `ROLE@context`, or `ROLE` for every context. */
  readonly roles: readonly string[]
  /** Shortens the time for which this answer is remembered (`accesscontrol.cache-ttl`), for example to the end of a token. */
  readonly ttlMs?: number
}
