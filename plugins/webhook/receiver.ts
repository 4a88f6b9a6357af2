import { createHash, createHmac } from 'node:crypto'
import { type Clock, sleep, TIMED_OUT, withTimeout } from '../../src/plugin-api.js'
import type { Options } from './options.js'

const BACKOFF_MS_MIN = 500
const BACKOFF_MS_MAX = 5 * 60_000
const RETRY_AFTER_MS_MAX = 60 * 60_000
/** How long a request may still take after a pause or a leader change. If it finishes, it need not be repeated. */
const GRACE_MS = 1000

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

  constructor(
    private readonly options: Pick<Options, 'url' | 'signingKey' | 'authorization' | 'timeoutMs'>,
    private readonly clock: Clock
  ) {
    this.#keys = parseSecrets(options)
  }

  /** Makes one attempt, once the backoff has passed. Rejects unless the receiver responds with a 2xx status. */
  async post(body: Buffer, signal: AbortSignal): Promise<void> {
    const { clock, options } = this
    if (this.#failures > 0) await sleep(clock, Math.max(0, this.#retryAtMs - clock.monotonicMs()), signal)
    signal.throwIfAborted()
    const request = new AbortController()
    const limit = { clock, timeoutMs: options.timeoutMs, cancel: { signal, graceMs: GRACE_MS } }
    const init = { method: 'POST', headers: this.#headers(body), body, signal: request.signal }
    const response = await withTimeout(limit, () => fetch(options.url, { ...init, redirect: 'manual' }))
      .catch(({ cause }: { cause?: NodeJS.ErrnoException }) =>
        this.#fail(`cannot be reached (${cause?.code ?? cause?.message})`)
      )
      // The response body is never read: it could be endless, or come from a service that the operator must not see.
      .finally(() => request.abort())
    if (response === TIMED_OUT) this.#fail(`did not respond within ${options.timeoutMs} ms`)
    if (!response.ok)
      this.#fail(`responded with status ${response.status}`, response.headers.get('retry-after'))
    this.#failures = 0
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
  #fail(problem: string, retryAfter?: string | null): never {
    const { clock, options } = this
    // Retry-After is a number of seconds or a date (RFC 9110 §10.2.3).
    const askedMs = /^\d+$/.test(retryAfter ?? '')
      ? 1000 * Number(retryAfter)
      : Date.parse(retryAfter ?? '') - clock.now()
    const backoffMs = Math.min(BACKOFF_MS_MIN * 2 ** this.#failures++, BACKOFF_MS_MAX)
    this.#retryAtMs = clock.monotonicMs() + Math.max(backoffMs, Math.min(askedMs || 0, RETRY_AFTER_MS_MAX))
    throw new Error(`The webhook receiver at ${options.url.origin} ${problem}`)
  }
}
