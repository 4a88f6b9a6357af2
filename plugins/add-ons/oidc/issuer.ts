import {
  createLocalJWKSet,
  errors,
  type JSONWebKeySet,
  type JWTPayload,
  type JWTVerifyGetKey,
  jwtVerify
} from 'jose'
import type { ServerMetadata } from 'openid-client'
import { type Clock, type Logger, type Problem, ServerError, type Timer } from '../../../src/plugin-api.js'
import { boundedFetch, reasonOf } from './bounded-fetch.js'
import type { OidcOptions } from './options.js'

interface Discovery {
  readonly metadata: ServerMetadata
  readonly keys: JWTVerifyGetKey
  readonly isEmpty: boolean
  readonly fetchedMs: number
}

const REFRESH_INTERVAL_MS = 60_000
/** The minimum time between two refreshes, however many tokens name an unknown key. Failed refreshes are retried at this rate. */
const COOLDOWN_MS = 5_000
/** Anyone can send tokens with an unknown key, so those must not use up the authenticator's quota of pending requests. */
const WAITING_TOKENS_MAX = 20
/** Shorter than an authenticator's own timeout. */
const REFRESH_TIMEOUT_MS = 4_000
/** How long keys are trusted while the provider is down. It may have withdrawn them meanwhile. */
const KEYS_AGE_MS_MAX = 10 * 60_000
/** Tolerates a provider whose clock is ahead. The expiry of a bearer token is also checked without any tolerance. */
const CLOCK_TOLERANCE_SECONDS = 30

/** An empty key set is not an outage: open streams outlive an outage, but must end when their key is withdrawn. */
const NO_KEYS: Problem = {
  severity: 'degraded',
  title: 'The identity provider publishes no keys',
  meaning:
    'All its tokens are rejected, and single sign-on fails. Registered users and applications are not affected',
  remedy: 'Add a signing key at the provider'
}

/** Caches the provider's metadata (OpenID Connect Discovery 1.0) and signing keys, refreshes them, and verifies its tokens. */
export class Issuer {
  refreshes = 0
  #discovery: Discovery | undefined
  /** Why the latest refresh failed, or undefined if it succeeded. */
  #failure: string | undefined
  #refreshing: Promise<void> | undefined
  #attemptedMs = Number.NEGATIVE_INFINITY
  #abort: AbortController | undefined
  #next: Timer | undefined
  #waitingTokens = 0
  #isStopped = false

  constructor(
    private readonly options: Pick<OidcOptions, 'issuer' | 'algorithms'>,
    private readonly clock: Clock,
    private readonly log: Logger
  ) {}

  /** Starts refreshing in the background. It does not wait, so that the node starts even if the provider is down. */
  start(): void {
    void this.#refresh()
  }

  stop(): void {
    this.#isStopped = true
    this.#next?.cancel()
    this.#abort?.abort()
  }

  /** Returns the provider's endpoints. Throws if the provider is down. */
  async metadata(): Promise<ServerMetadata> {
    await this.#refreshOnDemand(this.#discovery === undefined)
    if (this.#failure !== undefined) throw this.#unavailable()
    return this.#current().metadata
  }

  /**
   * Returns the claims of a valid token. The caller must check whom it is meant for. Throws AXONIQ-1001 if it is invalid, and another error
   * if its key cannot be fetched.
   */
  async verify(jwt: string): Promise<JWTPayload> {
    try {
      const { payload } = await jwtVerify(jwt, this.#findKey, {
        issuer: this.options.issuer,
        algorithms: [...this.options.algorithms],
        requiredClaims: ['exp'],
        currentDate: new Date(this.clock.now()),
        clockTolerance: CLOCK_TOLERANCE_SECONDS
      })
      return payload
    } catch (error) {
      throw error instanceof errors.JOSEError
        ? new ServerError('AXONIQ-1001', `the token is invalid: ${error.message}`)
        : error
    }
  }

  problems(): Problem[] {
    if (this.#failure === undefined) return this.#discovery?.isEmpty ? [NO_KEYS] : []
    return [
      {
        severity: 'degraded',
        title: 'The identity provider is unavailable',
        meaning: `${this.#failure}. Single sign-on fails, and bearer tokens fail once the cached keys are ${KEYS_AGE_MS_MAX / 60_000} minutes old. Registered users and applications are not affected`,
        remedy: `Check that the provider is running, that this node can reach it, and that its issuer is exactly ${this.options.issuer}`
      }
    ]
  }

  readonly #findKey: JWTVerifyGetKey = async (header, jws) => {
    await this.#refreshOnDemand(!this.#hasKeys())
    try {
      return await this.#current().keys(header, jws)
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error
      // The provider may have rotated its keys.
      await this.#awaitNewKeys()
      if (this.#failure !== undefined) throw this.#unavailable()
      return this.#current().keys(header, jws)
    }
  }

  async #awaitNewKeys(): Promise<void> {
    const refresh = this.#refreshOnDemand(true)
    if (refresh === undefined) return
    if (this.#waitingTokens >= WAITING_TOKENS_MAX)
      throw new ServerError('AXONIQ-1900', 'too many tokens are waiting for new keys')
    this.#waitingTokens++
    await refresh
    this.#waitingTokens--
  }

  #hasKeys(): boolean {
    return (
      this.#discovery !== undefined && this.clock.monotonicMs() - this.#discovery.fetchedMs < KEYS_AGE_MS_MAX
    )
  }

  #current(): Discovery {
    if (!this.#hasKeys()) throw this.#unavailable()
    return this.#discovery!
  }

  #unavailable(): Error {
    return new Error(`the identity provider is unavailable: ${this.#failure ?? 'its keys are out of date'}`)
  }

  /** Callers never wait for a provider that is known to be down, or they would use up the authenticator's quota of pending requests. */
  #refreshOnDemand(isNeeded: boolean): Promise<void> | undefined {
    if (!isNeeded || this.#failure !== undefined) return undefined
    return this.clock.monotonicMs() - this.#attemptedMs < COOLDOWN_MS ? this.#refreshing : this.#refresh()
  }

  #refresh(): Promise<void> {
    this.#refreshing ??= this.#attempt().finally(() => {
      this.#refreshing = undefined
    })
    return this.#refreshing
  }

  async #attempt(): Promise<void> {
    const { clock, log } = this
    const { issuer } = this.options
    const abort = new AbortController()
    const timeout = clock.after(REFRESH_TIMEOUT_MS, () =>
      abort.abort(new Error(`no response within ${REFRESH_TIMEOUT_MS} ms`))
    )
    this.#abort = abort
    this.#attemptedMs = clock.monotonicMs()
    this.#next?.cancel()
    this.refreshes++
    try {
      this.#discovery = await this.#discover(abort.signal)
      if (this.#failure !== undefined) log.info({ issuer }, 'the identity provider is available again')
      this.#failure = undefined
    } catch (error) {
      if (this.#failure === undefined && !this.#isStopped)
        log.warn({ issuer, reason: reasonOf(error) }, 'the identity provider is unavailable')
      this.#failure = reasonOf(error)
    }
    timeout.cancel()
    if (this.#isStopped) return
    this.#next = clock.after(
      this.#failure === undefined ? REFRESH_INTERVAL_MS : COOLDOWN_MS,
      () => void this.#refresh()
    )
  }

  async #discover(signal: AbortSignal): Promise<Discovery> {
    const { issuer } = this.options
    const get = async (url: string) => {
      const response = await boundedFetch(issuer, url, { signal })
      if (response.status !== 200) throw new Error(`${url} returned status ${response.status}`)
      return response.json()
    }
    const metadata = (await get(
      `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`
    )) as ServerMetadata
    if (metadata.issuer !== issuer)
      throw new Error(`The provider's issuer is ${metadata.issuer}, not ${issuer}`)
    const published = (await get(String(metadata.jwks_uri))) as JSONWebKeySet
    const keys = createLocalJWKSet(published)
    return { metadata, keys, isEmpty: published.keys.length === 0, fetchedMs: this.clock.monotonicMs() }
  }
}
