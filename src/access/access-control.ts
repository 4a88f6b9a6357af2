import { type Clock, InFlightMap, type Logger } from '../kernel/index.js'
import {
  type AccessGate,
  type Credentials,
  type Identity,
  OPERATIONS,
  type Operation,
  type Principal,
  type RevocableCall,
  ServerError
} from '../wire/index.js'
import { NAME_CHARACTERS_MAX } from './access-change.js'
import type { AccessState, ApplicationRecord } from './access-records.js'
import { AccountIndex } from './account-index.js'
import { quoteName } from './audit-log.js'
import { AuthenticationCache } from './authentication-cache.js'
import type { Authenticator } from './authenticator.js'
import { AuthenticatorChain, resultOf } from './authenticator-chain.js'
import { clientNetworkKey } from './client-network-key.js'
import { allows, formatGrants, type Grants } from './grants.js'
import { LogRateLimiter } from './log-rate-limiter.js'
import { type LoginSource, LoginThrottle, sourceKey } from './login-throttle.js'
import { PasswordCache, type PasswordHasher } from './password-hasher.js'

export interface AccessControlOptions {
  readonly isClosed: boolean
  /** Returns the cluster's applications and users. Must return a new object after each change. */
  readonly state: () => AccessState
  readonly passwords: PasswordHasher
  readonly authenticators?: readonly Authenticator[]
  /** How long a verified password or an authenticator's result is cached. */
  readonly loginTtlMs: number
  readonly clock: Clock
  /** The audit log. Every login is logged; rejections are rate-limited. */
  readonly audit: Logger
}

/** Why a caller was rejected. Used as a metric tag and as the `cause` of the error. */
export type RefusalReason =
  'no token' | 'unknown token' | 'expired token' | 'missing role' | 'wrong password' | 'too many attempts'

/** Authenticates and authorizes callers, using the cluster's applications and users and this node's authenticators. */
export class AccessControl implements AccessGate {
  readonly refusals = new Map<RefusalReason, number>()
  readonly authenticationCache: AuthenticationCache
  /** The hashes of the credentials that registered callers have used. `TokenUsageRecorder` empties it. */
  readonly usedTokens = new Set<string>()
  readonly #throttle: LoginThrottle
  /** The password checks in progress, by credentials. The hash queue and the authenticators' limits bound their number. */
  readonly #pendingLogins = new Map<string, Promise<Identity>>()
  readonly #watchedCalls = new InFlightMap<RevocableCall, RevocableCall>()
  /** Rate-limits log lines about unauthenticated callers. It is a separate limiter so that a flood of them cannot hide other rejections. */
  readonly #unauthenticatedLog: LogRateLimiter
  /** Rate-limits log lines about authenticated callers that lack a permission. */
  readonly #unauthorizedLog: LogRateLimiter
  readonly #passwordCache: PasswordCache
  #index: AccountIndex
  #expiryCheckedAtMs: number

  constructor(private readonly options: AccessControlOptions) {
    this.#throttle = new LoginThrottle(options.clock)
    this.#unauthenticatedLog = new LogRateLimiter(options.clock)
    this.#unauthorizedLog = new LogRateLimiter(options.clock)
    this.#passwordCache = new PasswordCache(options.clock, options.loginTtlMs)
    const chain = new AuthenticatorChain(options.authenticators ?? [], options.clock, options.audit)
    this.authenticationCache = new AuthenticationCache(chain, options.clock, options.loginTtlMs)
    this.#index = new AccountIndex(options.state(), options.clock)
    this.#expiryCheckedAtMs = options.clock.now()
  }

  get isClosed(): boolean {
    return this.options.isClosed
  }

  /** Number of open calls that are tracked so that they can be terminated if the caller loses permission. */
  get watchedCallCount(): number {
    return this.#watchedCalls.size
  }

  identify(credentials: Credentials): Identity | Promise<Identity> {
    const { authenticationCache } = this
    const result =
      authenticationCache.cached(credentials) ??
      this.#admit(this.#application(credentials), credentials) ??
      authenticationCache.authenticate(credentials)
    if (result instanceof Promise)
      return result.then(identity => identity ?? this.#rejectUnauthenticated(credentials))
    return result ?? this.#rejectUnauthenticated(credentials)
  }

  async login(name: string, password: string, from: string): Promise<Identity> {
    // Reject an overlong name early. It cannot belong to any user, and `LoginThrottle` would retain it in memory.
    if (name.length > NAME_CHARACTERS_MAX)
      throw this.#reject('wrong password', { from }, 'Invalid user name or password')
    const source = { name, network: clientNetworkKey(from) }
    // Throttle before the caches; otherwise a cached password could be guessed at full speed.
    this.#rejectIfThrottled(this.#throttle.waitMs(source), name, from)
    const user = this.#accounts().user(name)
    const request = { user: name, password, from }
    const cached = user === undefined ? this.authenticationCache.cached(request) : undefined
    if (cached !== undefined) return cached
    if (user !== undefined && this.#passwordCache.has(sourceKey(source), password, user.shown)) return user
    // Concurrent requests with the correct password share one check, so that they do not exhaust the throttle.
    const key = JSON.stringify([request, user?.shown])
    const pending = this.#pendingLogins.get(key)
    if (pending !== undefined)
      return pending.catch((error: Error) =>
        error.cause === 'wrong password' ? this.login(name, password, from) : Promise.reject(error)
      )
    const login = this.#checkPassword(source, request, user).finally(() => this.#pendingLogins.delete(key))
    this.#pendingLogins.set(key, login)
    return login
  }

  acceptLogin(provider: string, principal: Principal, from: string): Identity {
    const identity = this.authenticationCache.addLogin(resultOf(`login/${provider}`, principal))
    this.options.audit.info({ from, provider }, `[${quoteName(identity.name)}] logged in`)
    return identity
  }

  may(identity: Identity, operation: Operation, context: string | undefined): boolean {
    const grants = this.grantsOf(identity)
    return grants !== undefined && allows(grants, operation, context)
  }

  check(identity: Identity, operation: Operation, context: string | undefined): void {
    if (this.may(identity, operation, context)) return
    throw this.#permissionError(identity, operation, context)
  }

  /** Returns the identity's current grants, or undefined if the identity is no longer valid. */
  grantsOf(identity: Identity): Grants | undefined {
    return (identity.roles === undefined ? this.#accounts() : this.authenticationCache).grantsOf(identity)
  }

  rolesOf(identity: Identity): readonly string[] {
    return formatGrants(this.grantsOf(identity) ?? [])
  }

  hold(call: RevocableCall): () => void {
    this.#watchedCalls.set(call, call)
    return () => this.#watchedCalls.delete(call)
  }

  /** Terminates open calls whose callers are no longer authorized. Must be called after every change to applications or users. */
  changed(): void {
    for (const call of [...this.#watchedCalls.values()]) {
      const { identity, operation, context } = call
      if (this.may(identity, operation, context)) continue
      this.#watchedCalls.delete(call)
      call.refuse(this.#permissionError(identity, operation, context))
    }
  }

  /** Terminates the open calls of the tokens that have expired since the last run. */
  checkExpiry(): void {
    const fromMs = this.#expiryCheckedAtMs
    const nowMs = this.options.clock.now()
    this.#expiryCheckedAtMs = nowMs
    const isDue = ({ expiry, formerToken }: ApplicationRecord) =>
      [expiry?.atMs, formerToken?.expiresAtMs].some(
        atMs => atMs !== undefined && atMs <= nowMs && atMs > fromMs
      )
    if (this.options.state().applications.some(isDue)) this.changed()
  }

  /**
   * Revalidates the caller of each open call, and terminates the call if the authenticators reject the caller. An open call also counts as a
   * use of its token. Run every few seconds.
   */
  async recheck(): Promise<void> {
    const identities = new Set<Identity>()
    for (const { identity } of this.#watchedCalls.values())
      if (identity.roles === undefined) this.#noteUse(identity)
      else identities.add(identity)
    if (identities.size === 0) return
    // Callers that have expired, or that an unfinished round has revoked, must not wait for a slow authenticator.
    this.changed()
    await Promise.all([...identities].map(identity => this.authenticationCache.recheck(identity)))
    this.changed()
  }

  /** Checks a password that is not cached. `user` is the registered user of that name, if there is one. */
  async #checkPassword(
    source: LoginSource,
    request: { readonly user: string; readonly password: string; readonly from: string },
    user: Identity | undefined
  ): Promise<Identity> {
    const { user: name, password, from } = request
    const end = this.#throttle.begin(source)
    let isCorrect = false
    try {
      const isVerified = await this.options.passwords.verify(password, user?.shown)
      // The slow hash runs first, so that it also throttles guessing against the authenticators. They never see a stored user's password.
      const external = user === undefined ? await this.authenticationCache.authenticate(request) : undefined
      // Check again after waiting; otherwise an attacker could test many names concurrently.
      this.#rejectIfThrottled(this.#throttle.sprayWaitMs(source), name, from)
      isCorrect = isVerified || external !== undefined
      if (!isCorrect)
        throw this.#reject('wrong password', { user: name, from }, 'Invalid user name or password')
      if (isVerified) this.#passwordCache.add(sourceKey(source), password, user!.shown!)
      this.options.audit.info({ from }, `[${quoteName(name)}] logged in`)
      return external ?? user!
    } finally {
      end(isCorrect)
    }
  }

  #rejectIfThrottled(waitMs: number, user: string, from: string): void {
    if (waitMs <= 0) return
    const message = `Too many failed logins for this user or from this address. Try again in ${Math.ceil(waitMs / 1000)} s`
    throw this.#reject('too many attempts', { user, from }, message)
  }

  #application({ token, authorization, certificate }: Credentials): Identity | undefined {
    if (token) return this.#accounts().byToken(token)
    // Prometheus can send a token only as a bearer token (RFC 6750). An unknown one may be meant for an authenticator.
    const bearer = authorization?.match(/^bearer +(\S+)$/i)?.[1]
    const application = bearer === undefined ? undefined : this.#accounts().byToken(bearer)
    if (application !== undefined) return application
    return certificate === undefined ? undefined : this.#accounts().application(certificate)
  }

  #admit(application: Identity | undefined, { from }: Credentials): Identity | undefined {
    if (application === undefined) return undefined
    const error = this.#expiryError(application, from)
    if (error !== undefined) throw error
    this.#noteUse(application)
    return application
  }

  #noteUse(identity: Identity): void {
    const hash = this.#accounts().credentialOf(identity)
    if (hash !== undefined) this.usedTokens.add(hash)
  }

  #expiryError(identity: Identity, from?: string): ServerError | undefined {
    const atMs = this.#accounts().expiredAtMs(identity)
    if (atMs === undefined) return undefined
    const { name } = identity
    return this.#reject(
      'expired token',
      { user: name, ...(from !== undefined && { from }) },
      `The access token of ${name} expired at ${new Date(atMs).toISOString()}. An administrator can issue a new one with "myelin renew-token"`
    )
  }

  #rejectUnauthenticated({ token, from }: Credentials): never {
    if (token) throw this.#reject('unknown token', { from }, 'The access token is not valid')
    throw this.#reject('no token', { from }, 'This server requires an access token', 'AXONIQ-1000')
  }

  #accounts(): AccountIndex {
    const state = this.options.state()
    if (this.#index.state !== state) this.#index = new AccountIndex(state, this.options.clock)
    return this.#index
  }

  #permissionError(identity: Identity, operation: Operation, context = 'any'): ServerError {
    const { name } = identity
    if (this.grantsOf(identity) === undefined)
      return (
        this.#expiryError(identity) ??
        this.#reject(
          'unknown token',
          { user: name },
          `The credentials of ${name} are no longer valid: they have expired, the account was deleted, or its token or password has changed`
        )
      )
    const required: readonly string[] = OPERATIONS[operation]
    return this.#reject(
      'missing role',
      { user: name, operation, context },
      required.length === 0
        ? `${name} has no role in context ${context}`
        : `${name} is not authorized for ${operation} in context ${context}: the operation requires role ${required.join(' or ')}`
    )
  }

  #reject(
    reason: RefusalReason,
    fields: Readonly<Record<string, string>>,
    message: string,
    code: 'AXONIQ-1000' | 'AXONIQ-1001' = 'AXONIQ-1001'
  ): ServerError {
    this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + 1)
    const { user = '<anonymous>', from } = fields
    const line =
      from === undefined
        ? this.#unauthorizedLog.next(user)
        : this.#unauthenticatedLog.next(clientNetworkKey(from))
    if (line !== undefined)
      this.options.audit.warn({ ...fields, ...line }, `[${quoteName(user)}] access denied: ${reason}`)
    return new ServerError(code, message, { cause: reason })
  }
}
