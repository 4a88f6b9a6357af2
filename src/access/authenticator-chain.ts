import { type Clock, type Logger, TIMED_OUT, withTimeout } from '../kernel/index.js'
import { type Identity, type Principal, ServerError } from '../wire/index.js'
import { NAME_CHARACTERS_MAX } from './access-change.js'
import type { AuthenticationRequest, Authenticator } from './authenticator.js'
import { clientNetworkKey } from './client-network-key.js'
import { formatGrants, parseGrants } from './grants.js'
import { LogRateLimiter } from './log-rate-limiter.js'
import { PendingAuthLimiter, tooManyPendingError } from './pending-auth-limiter.js'

export type AuthenticationInput = Omit<AuthenticationRequest, 'signal'>

export interface AuthenticationResult {
  readonly identity: Identity
  readonly ttlMs: number
  readonly lifetimeMs: number
}

interface Link {
  readonly authenticator: Authenticator
  /** Each authenticator has its own quota. If one hangs, callers that an earlier authenticator accepts are unaffected. */
  readonly pending: PendingAuthLimiter
}

const DEADLINE_MS = 5_000
const PENDING_LIMITS = { totalMax: 500, perNetworkMax: 100 }

/** Runs the authenticators in order. Each has a timeout and a limit on its pending requests. */
export class AuthenticatorChain {
  /** Number of requests that failed or timed out. */
  failures = 0
  readonly #links: readonly Link[]
  readonly #lines: LogRateLimiter

  constructor(
    authenticators: readonly Authenticator[],
    private readonly clock: Clock,
    private readonly log: Logger
  ) {
    this.#links = [...authenticators]
      .sort((one, other) => (one.order ?? 0) - (other.order ?? 0))
      .map(authenticator => ({ authenticator, pending: new PendingAuthLimiter(PENDING_LIMITS) }))
    this.#lines = new LogRateLimiter(clock)
  }

  get pending(): number {
    return this.#links.reduce((sum, { pending }) => sum + pending.total, 0)
  }

  /**
   * Returns the result of the first authenticator that identifies the caller, or undefined if the caller is unknown or rejected. Returns a
   * promise only if an authenticator is asynchronous. Throws AXONIQ-1500 if an authenticator fails, and AXONIQ-1900 if it is overloaded
   * with pending requests. A revalidation is exempt from that limit, so that other callers cannot prevent a revocation.
   */
  authenticate(
    request: AuthenticationInput,
    isRevalidation: boolean,
    index = 0
  ): AuthenticationResult | undefined | Promise<AuthenticationResult | undefined> {
    const link = this.#links[index]
    if (link === undefined) return undefined
    const next = (outcome: AuthenticationResult | 'passed' | undefined) =>
      outcome === 'passed' ? this.authenticate(request, isRevalidation, index + 1) : outcome
    const outcome = this.#runOne(link.authenticator, request, isRevalidation ? undefined : link.pending)
    return outcome instanceof Promise ? outcome.then(next) : next(outcome)
  }

  #runOne(
    authenticator: Authenticator,
    request: AuthenticationInput,
    pending: PendingAuthLimiter | undefined
  ) {
    const network = clientNetworkKey(request.from)
    pending?.check(network)
    const timeout = new AbortController()
    try {
      const principal = authenticator.authenticate({
        ...request,
        get signal() {
          return timeout.signal
        }
      })
      if (!principal || !('then' in principal)) return toResult(authenticator, principal)
      const outcome = this.#withDeadline(principal, timeout)
      return (pending?.count(network, outcome) ?? outcome)
        .then(resolved => toResult(authenticator, resolved))
        .catch((error: unknown) => this.#failed(authenticator, error))
    } catch (error) {
      return this.#failed(authenticator, error)
    }
  }

  async #withDeadline<T>(outcome: Promise<T>, timeout: AbortController): Promise<T> {
    const result = await withTimeout({ clock: this.clock, timeoutMs: DEADLINE_MS }, () => outcome)
    if (result !== TIMED_OUT) return result
    timeout.abort()
    throw new Error(`timed out after ${DEADLINE_MS} ms`)
  }

  /** Handles an authenticator failure. The caller is not authenticated, so the cause is only logged and is left out of the response. */
  #failed({ name }: Authenticator, error: unknown): undefined {
    if (error instanceof ServerError && error.code === 'AXONIQ-1001') return undefined
    if (error instanceof ServerError && error.code === 'AXONIQ-1900') throw tooManyPendingError()
    this.failures++
    const line = this.#lines.next(name)
    if (line !== undefined) this.log.error({ ...line, authenticator: name, error }, 'authenticator failed')
    throw new ServerError(
      'AXONIQ-1500',
      `Authenticator ${name} is temporarily unable to verify credentials. Try again, or check the server log`
    )
  }
}

function toResult(
  authenticator: Authenticator,
  principal: Principal | undefined
): AuthenticationResult | 'passed' {
  return principal ? resultOf(`authenticator/${authenticator.name}`, principal) : 'passed'
}

/** Validates a principal, and gives it an id in the namespace `source`, so that it is never taken for a registered user or application. */
export function resultOf(source: string, principal: Principal): AuthenticationResult {
  const { name, roles, ttlMs = Number.POSITIVE_INFINITY, lifetimeMs = Number.POSITIVE_INFINITY } = principal
  if (
    typeof name !== 'string' ||
    name === '' ||
    name.length > NAME_CHARACTERS_MAX ||
    !Array.isArray(roles) ||
    Number.isNaN(Number(ttlMs)) ||
    Number.isNaN(Number(lifetimeMs))
  )
    throw new Error(
      `invalid principal: expected a name of 1 to ${NAME_CHARACTERS_MAX} characters, an array of roles, and optionally a numeric ttlMs and lifetimeMs`
    )
  const id = `${source}/${name}`
  return {
    identity: { id, name, roles: formatGrants(parseGrants(roles)) },
    ttlMs,
    lifetimeMs: Number(lifetimeMs)
  }
}
