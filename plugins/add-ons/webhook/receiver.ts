import { createHash, createHmac } from 'node:crypto'
import { type Clock, proxyFor, sleep, TIMED_OUT, withTimeout } from '../../../src/plugin-api.js'
import type { Options } from './options.js'

const BACKOFF_MS_MIN = 500
const BACKOFF_MS_MAX = 5 * 60_000
const RETRY_AFTER_MS_MAX = 60 * 60_000
/** How long a request may still take after a pause or a leader change. If it finishes, it need not be repeated. */
const GRACE_MS = 1000

/**
 * The outcomes that the body of a request may have caused, so that splitting it can help. An outage causes some of them too, so an outcome
 * counts as a refusal only after `attempts` failures in a row.
 */
const REFUSALS: readonly {
  outcomes: readonly unknown[]
  reason: RefusedError['reason']
  attempts: number
}[] = [
  { outcomes: [413], reason: 'size', attempts: 1 },
  { outcomes: [400, 409, 415, 422], reason: 'content', attempts: 1 },
  // A server that stops reading a large body closes the connection, and its response can get lost.
  { outcomes: ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET'], reason: 'size', attempts: 2 },
  // These come from a firewall that dislikes an event, and from a handler that throws on one.
  { outcomes: [403, 406, 500], reason: 'content', attempts: 5 },
  // A handler may need too long for many events. A gateway reports that, or a closed connection, with a status of its own.
  { outcomes: [TIMED_OUT, 502, 504], reason: 'size', attempts: 5 }
]

/** The receiver has refused a request, but may accept a part of its events. */
export class RefusedError extends Error {
  constructor(
    message: string,
    readonly reason: 'size' | 'content',
    readonly mayBeOutage: boolean
  ) {
    super(message)
  }
}

interface Failure {
  readonly problem: string
  /** The status of the response, or the code of the error. */
  readonly outcome?: number | string | typeof TIMED_OUT | undefined
  readonly retryAfter?: string | null
}

/** Returns the signing keys. Throws if a secret is malformed. */
export function parseSecrets({
  signingKey,
  authorization
}: Pick<Options, 'signingKey' | 'authorization'>): Buffer[] {
  const keys = signingKey.trim().split(/\s+/)
  if (!keys.every(key => /^whsec_[A-Za-z\d+/]{32,}={0,2}$/.test(key)))
    throw new Error('the secret of signing-key must be whsec_ followed by at least 24 bytes in Base64')
  // Otherwise, an administrator could have any of the node's secrets, such as a master key, sent to a URL.
  if (authorization !== undefined && !/^(Basic|Bearer) [!-~]+$/.test(authorization))
    throw new Error('the secret of authorization must be Basic or Bearer, a space and the credentials')
  return keys.map(key => Buffer.from(key.slice('whsec_'.length), 'base64'))
}

/** Sends requests that are signed as the Standard Webhooks specification describes, and backs off while they fail. */
export class Receiver {
  readonly #keys: Buffer[]
  #failures = 0
  #retryAtMs = 0
  #askedUntilMs = 0

  constructor(
    private readonly options: Pick<Options, 'url' | 'signingKey' | 'authorization' | 'timeoutMs'>,
    private readonly clock: Clock
  ) {
    this.#keys = parseSecrets(options)
  }

  /**
   * Makes one attempt, once the backoff has passed. Rejects unless the receiver responds with a 2xx status. If the caller `canSplit` the
   * body, a `RefusedError` causes no backoff.
   */
  async post(body: Buffer, signal: AbortSignal, { canSplit = false } = {}): Promise<void> {
    const waitMs = this.#retryAtMs - this.clock.monotonicMs()
    if (waitMs > 0) await sleep(this.clock, waitMs, signal)
    signal.throwIfAborted()
    const failure = await this.#send(body, signal)
    if (failure !== undefined) this.#fail(failure, canSplit)
    this.#failures = 0
    this.#retryAtMs = 0
  }

  /** Ends the backoff, but not a wait that the receiver has asked for. */
  resetBackoff(): void {
    this.#failures = 0
    this.#retryAtMs = this.#askedUntilMs
  }

  async #send(body: Buffer, signal: AbortSignal): Promise<Failure | undefined> {
    const { clock, options } = this
    const request = new AbortController()
    const limit = { clock, timeoutMs: options.timeoutMs, cancel: { signal, graceMs: GRACE_MS } }
    const init = { method: 'POST', headers: this.#headers(body), body, signal: request.signal }
    try {
      const response = await withTimeout(limit, () => fetch(options.url, { ...init, redirect: 'manual' }))
      if (response === TIMED_OUT)
        return { problem: `did not respond within ${options.timeoutMs} ms`, outcome: TIMED_OUT }
      if (response.ok) return undefined
      const { status, headers } = response
      // The response may come from the proxy itself.
      const proxy = proxyFor(options.url)
      return {
        problem: `responded with status ${status}${proxy ? ` through the proxy ${proxy.origin}` : ''}`,
        outcome: status,
        retryAfter: headers.get('retry-after')
      }
    } catch (error) {
      const { cause } = error as { cause?: NodeJS.ErrnoException }
      // `fetch` turns status 407 into an error without a message.
      const reason = cause?.code ?? (cause?.message || 'a proxy responded with status 407')
      return { problem: `cannot be reached (${reason})`, outcome: cause?.code }
    } finally {
      // The response body is never read: it could be endless, or come from a service that the operator must not see.
      request.abort()
    }
  }

  #headers(body: Buffer): Record<string, string> {
    const { authorization } = this.options
    // Derived from the body, so that all nodes give the same request the same id.
    const id = `msg_${createHash('sha256').update(body).digest('hex').slice(0, 32)}`
    const timestamp = String(Math.floor(this.clock.now() / 1000))
    const sign = (key: Buffer) =>
      createHmac('sha256', key).update(`${id}.${timestamp}.`).update(body).digest('base64')
    return {
      'content-type': 'application/json',
      'user-agent': 'Myelin',
      'webhook-id': id,
      'webhook-timestamp': timestamp,
      'webhook-signature': this.#keys.map(key => `v1,${sign(key)}`).join(' '),
      ...(authorization !== undefined && { authorization })
    }
  }

  /** The error names only the origin, because more people can read the status than the configuration. */
  #fail({ problem, outcome, retryAfter }: Failure, canSplit: boolean): never {
    const { clock, options } = this
    const refusal = REFUSALS.find(
      ({ outcomes, attempts }) => outcomes.includes(outcome) && this.#failures + 1 >= attempts
    )
    // Retry-After is a number of seconds or a date (RFC 9110 §10.2.3).
    const askedMs = /^\d+$/.test(retryAfter ?? '')
      ? 1000 * Number(retryAfter)
      : Date.parse(retryAfter ?? '') - clock.now()
    const backoffMs =
      refusal && canSplit ? 0 : Math.min(BACKOFF_MS_MIN * 2 ** this.#failures++, BACKOFF_MS_MAX)
    this.#askedUntilMs = clock.monotonicMs() + Math.min(askedMs || 0, RETRY_AFTER_MS_MAX)
    this.#retryAtMs = Math.max(clock.monotonicMs() + backoffMs, this.#askedUntilMs)
    const message = `The webhook receiver at ${options.url.origin} ${problem}`
    throw refusal ? new RefusedError(message, refusal.reason, refusal.attempts > 1) : new Error(message)
  }
}
