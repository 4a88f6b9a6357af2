import { extensionPoint } from '../kernel/index.js'
import type { Principal } from '../wire/index.js'

/**
 * Extension point for single sign-on: a browser logs in at another site, which then sends it back. The `rest` plugin offers each provider on
 * the login page, ties the callback to the browser that began the login, and keeps the session.
 *
 * Either method may throw a `ServerError` with code AXONIQ-1001 to deny access. After any other error, or a timeout of 10 s, the user is
 * asked to try again. The error's message goes to the audit log, so it must contain no secret.
 */
export interface LoginProvider {
  /** The last segment of the provider's URLs. It must be unique, and consist of letters, digits, `-` and `_`. */
  readonly name: string
  /** Completes the text "Log in with" on the login page. */
  readonly label: string
  /** Returns where to send the browser. Anyone can trigger this call, so it should neither store nor fetch anything. */
  begin(request: LoginRequest): LoginRedirect | Promise<LoginRedirect>
  /** Verifies the callback, and returns the user. */
  finish(callback: LoginCallback): LoginResult | Promise<LoginResult>
}

export const LoginProvider = extensionPoint<LoginProvider>('access/LoginProvider@1')

export interface LoginRequest {
  /** The absolute URL to which the other site must send the browser back, with a GET request. */
  readonly callbackUrl: string
  /** A random value that the callback must carry in its `state` parameter. Otherwise `finish` is not called. */
  readonly state: string
  /** Aborted on timeout, and when the browser disconnects. */
  readonly signal: AbortSignal
}

export interface LoginRedirect {
  readonly url: string
  /** Values for `finish`, such as a nonce; at most 1,000 bytes as JSON. The browser stores them in an encrypted cookie. */
  readonly saved?: Readonly<Record<string, string>>
}

export interface LoginCallback extends LoginRequest {
  readonly query: URLSearchParams
  /** What `begin` saved. */
  readonly saved: Readonly<Record<string, string>>
}

export interface LoginResult extends Principal {
  /** Where to send the browser after it logs out, in order to end its session at the other site too. */
  readonly logoutUrl?: string | undefined
}
