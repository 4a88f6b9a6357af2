import { extensionPoint } from '../kernel/index.js'
import type { Credentials, Principal } from '../wire/index.js'

/** Extension point for authenticating gRPC and HTTP callers that are not registered as applications or users. */
export interface Authenticator {
  /** The name that appears in errors and log lines. */
  readonly name: string
  /** Authenticators run in ascending order (default 0). Ties are resolved by plugin order. */
  readonly order?: number
  /**
   * Returns the caller, or undefined to defer to the next authenticator. Throw a `ServerError` with code AXONIQ-1001 to reject the caller
   * without consulting the remaining authenticators, or with AXONIQ-1900 to report an overload. After any other error, or a timeout of 5 s,
   * the caller gets the retryable AXONIQ-1500.
   */
  authenticate(request: AuthenticationRequest): Principal | undefined | Promise<Principal | undefined>
}

export const Authenticator = extensionPoint<Authenticator>('access/Authenticator@1')

/** The credentials to verify: either `user` and `password`, or at least one of `token`, `authorization` and `certificate`. */
export interface AuthenticationRequest extends Credentials {
  /** The user name from the login page or HTTP Basic authentication. The accompanying password is never empty. */
  readonly user?: string
  readonly password?: string
  /** Aborted when the request times out. */
  readonly signal: AbortSignal
}
