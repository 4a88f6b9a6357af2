import { createHmac, randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { type Clock, lruCache, Semaphore } from '../kernel/index.js'
import { type Identity, ServerError } from '../wire/index.js'
import type { AuthenticationInput, AuthenticationResult, AuthenticatorChain } from './authenticator-chain.js'
import { clientNetworkKey } from './client-network-key.js'
import { type Grants, parseGrants } from './grants.js'
import { PendingAuthLimiter } from './pending-auth-limiter.js'

interface Caller {
  readonly identity: Identity
  readonly grants: Grants
  /** The credentials, retained for revalidation. Undefined for a login, because passwords are never retained. */
  readonly request: AuthenticationInput | undefined
  /** Monotonic time at which the identity must be revalidated. */
  staleMs: number
  /** Monotonic time at which the identity loses all permissions. */
  expiresMs: number
}

const ENTRIES_MAX = 10_000
/** Longer credentials count as several entries, which bounds the memory of the cache. */
const ENTRY_CHARACTERS = 2048
const CONCURRENT_REVALIDATIONS_MAX = 50
const WAITING_LIMITS = { totalMax: 20_000, perNetworkMax: 5_000 }
/** Maximum lifetime of a login, which cannot be revalidated. Without a limit, an active session would keep its roles forever. */
const LOGIN_MS_MAX = 60 * 60_000

/** Caches the identities that authenticators return, so that most calls do not have to wait for an authenticator. */
export class AuthenticationCache {
  /** Limits the calls that are waiting to share the result of an authentication already in progress. */
  readonly waiting = new PendingAuthLimiter(WAITING_LIMITS)
  readonly #byKey = lruCache<string, Caller>(ENTRIES_MAX)
  /** Callers by identity. An entry outlives eviction from the cache for as long as an open stream or a session uses the identity. */
  readonly #byIdentity = new WeakMap<Identity, Caller>()
  readonly #pending = new Map<string, Promise<Identity | undefined>>()
  /** Callers with different names take turns, so that one with many streams does not delay the revocation of another. */
  readonly #revalidationPermits = new Semaphore(CONCURRENT_REVALIDATIONS_MAX)
  /** At most one for each open call. */
  readonly #revalidating = new Set<Caller>()
  readonly #secret = randomBytes(32)

  constructor(
    readonly chain: AuthenticatorChain,
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly ttlMs: number
  ) {}

  get size(): number {
    return this.#byKey.size
  }

  /** The number of revalidations that are running or waiting. */
  get revalidations(): number {
    return this.#revalidating.size
  }

  /** Returns the cached identity for these credentials, or undefined if there is none or it is stale. */
  cached(request: AuthenticationInput): Identity | undefined {
    const caller = this.#byKey.size === 0 ? undefined : this.#byKey.get(this.#keyOf(request))
    return caller !== undefined && this.clock.monotonicMs() < Math.min(caller.staleMs, caller.expiresMs)
      ? caller.identity
      : undefined
  }

  /**
   * Runs the authenticators and caches the result. Returns undefined if none accepts the credentials. Concurrent calls with the same
   * credentials share one request.
   */
  authenticate(request: AuthenticationInput): Identity | undefined | Promise<Identity | undefined> {
    const { token, authorization, certificate, password, from } = request
    if (!(token || authorization || certificate || password)) return undefined
    const key = this.#keyOf(request)
    const pending = this.#pending.get(key)
    if (pending === undefined) return this.#runChain(key, request, false)
    this.waiting.check(clientNetworkKey(from))
    return this.waiting.count(clientNetworkKey(from), pending)
  }

  /**
   * Returns the identity's grants, or undefined if the identity has expired or was revoked. An identity that this cache does not know came
   * with a forwarded call, and the forwarding node is responsible for revalidating it.
   */
  grantsOf(identity: Identity): Grants | undefined {
    const caller = this.#byIdentity.get(identity)
    if (caller === undefined) return parseGrants(identity.roles ?? [])
    return this.clock.monotonicMs() < caller.expiresMs ? caller.grants : undefined
  }

  /** Revalidates a stale identity, and revokes it if the authenticators now reject it or return different roles. */
  async recheck(identity: Identity): Promise<void> {
    const caller = this.#byIdentity.get(identity)
    const request = caller?.request
    if (caller === undefined || request === undefined) return
    const nowMs = this.clock.monotonicMs()
    if (nowMs < caller.staleMs || nowMs >= caller.expiresMs || this.#revalidating.has(caller)) return
    const key = this.#keyOf(request)
    const revalidate = async () =>
      this.cached(request) ?? this.#pending.get(key) ?? this.#runChain(key, request, true)
    this.#revalidating.add(caller)
    try {
      const current = await this.#revalidationPermits.run(revalidate, identity.id)
      if (isDeepStrictEqual(current, identity)) caller.staleMs = this.#byIdentity.get(current!)!.staleMs
      else caller.expiresMs = Number.NEGATIVE_INFINITY
    } catch (error) {
      // An authenticator outage must not terminate all open streams. The next check retries.
      if (!(error instanceof ServerError)) throw error
    } finally {
      this.#revalidating.delete(caller)
    }
  }

  /** Starts the lifetime of a login that no authenticator can repeat, and returns its identity. */
  addLogin(result: AuthenticationResult): Identity {
    return this.#track(result, undefined).identity
  }

  #runChain(key: string, request: AuthenticationInput, isRevalidation: boolean) {
    const store = (result: AuthenticationResult | undefined) => result && this.#store(key, request, result)
    const result = this.chain.authenticate(request, isRevalidation)
    if (!(result instanceof Promise)) return store(result)
    const identity = result.then(store).finally(() => this.#pending.delete(key))
    this.#pending.set(key, identity)
    return identity
  }

  #store(key: string, request: AuthenticationInput, result: AuthenticationResult): Identity {
    // Unlike the key, it does not depend on the caller's address.
    const presented = this.#keyOf({ ...request, from: '' })
    const credential = createHmac('sha256', this.#secret).update(presented).digest('base64').slice(0, 22)
    const identity = { ...result.identity, credential }
    const caller = this.#track({ ...result, identity }, request.password === undefined ? request : undefined)
    this.#byKey.set(key, caller, { size: Math.ceil(key.length / ENTRY_CHARACTERS) })
    return caller.identity
  }

  #track({ identity, ttlMs, lifetimeMs }: AuthenticationResult, request: Caller['request']): Caller {
    const nowMs = this.clock.monotonicMs()
    const caller = {
      identity,
      grants: parseGrants(identity.roles ?? []),
      request,
      staleMs: nowMs + Math.min(ttlMs, this.ttlMs),
      expiresMs: nowMs + (request === undefined ? Math.min(lifetimeMs, LOGIN_MS_MAX) : lifetimeMs)
    }
    this.#byIdentity.set(identity, caller)
    return caller
  }

  /** Returns a cache key that covers all authenticator input. The token comes last, because only it may contain the separator. */
  #keyOf({
    from,
    certificate = '',
    authorization = '',
    token = '',
    user,
    password
  }: AuthenticationInput): string {
    if (password === undefined) return `${from}\n${certificate}\n${authorization}\n${token}`
    return createHmac('sha256', this.#secret)
      .update(JSON.stringify([from, user, password]))
      .digest('hex')
  }
}
