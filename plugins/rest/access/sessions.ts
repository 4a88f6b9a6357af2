import { randomBytes } from 'node:crypto'
import { parseCookie, stringifySetCookie } from 'cookie'
import type { LRUCache } from 'lru-cache'
import {
  type Clock,
  counter,
  diagnostic,
  gauge,
  lruCache,
  type Measurement
} from '../../../src/kernel/index.js'
import type { HttpRequest, Identity } from '../../../src/wire/index.js'

type SessionRequest = Pick<HttpRequest, 'headers' | 'protocol'>

const COOKIE = 'JSESSIONID'
/** A login beyond this limit evicts the least recently used session of the same user. Other users' sessions are never evicted. */
const SESSIONS_PER_USER_MAX = 100
const ID_BYTES = 24

/** The browser sessions on this node. A session stores only the identity; its permissions are checked on every request. */
export class Sessions {
  readonly #identities: LRUCache<string, Identity>
  #replaced = 0

  constructor(
    clock: Pick<Clock, 'monotonicMs'>,
    /** Idle timeout (`server.servlet.session.timeout`). */
    timeoutMs: number,
    /** Whether the cookie is marked `Secure` even over plain HTTP (`server.servlet.session.cookie.secure`). */
    private readonly isAlwaysSecure = false
  ) {
    this.#identities = lruCache(Number.MAX_SAFE_INTEGER, { clock, ttlMs: timeoutMs })
  }

  *measurements(): Iterable<Measurement> {
    this.#identities.purgeStale()
    yield diagnostic(gauge('myelin.http.sessions', 'Browser sessions', this.#identities.size))
    yield diagnostic(
      counter(
        'myelin.http.sessions.replaced',
        'Sessions evicted because their user had too many',
        this.#replaced
      )
    )
  }

  /** Returns the identity of the request's session and resets its idle timeout. Returns undefined if there is no live session. */
  identityOf(request: SessionRequest): Identity | undefined {
    return this.#identities.get(sessionId(request) ?? '', { updateAgeOnGet: true })
  }

  /** Starts a session and returns its `Set-Cookie` value. Every login gets a new id, which prevents session fixation. */
  start(request: SessionRequest, identity: Identity): string {
    this.end(request)
    this.#identities.purgeStale()
    const own = [...this.#identities.rkeys()].filter(id => this.#identities.peek(id)?.id === identity.id)
    if (own.length >= SESSIONS_PER_USER_MAX && this.#identities.delete(own[0]!)) this.#replaced++
    const id = randomBytes(ID_BYTES).toString('base64url')
    this.#identities.set(id, identity)
    return this.#cookie(request, { value: id })
  }

  /** Deletes the request's session. Returns the `Set-Cookie` value that clears the cookie, or undefined if the request has no cookie. */
  end(request: SessionRequest): string | undefined {
    const id = sessionId(request)
    if (id === undefined) return undefined
    this.#identities.delete(id)
    return this.#cookie(request, { value: '', maxAge: 0 })
  }

  /** Returns whether cookies in the response to this request are marked `Secure`. */
  isSecure({ protocol }: SessionRequest): boolean {
    return this.isAlwaysSecure || protocol === 'https'
  }

  #cookie(request: SessionRequest, content: { value: string; maxAge?: number }): string {
    return stringifySetCookie({
      name: COOKIE,
      ...content,
      path: '/',
      httpOnly: true,
      sameSite: 'strict',
      secure: this.isSecure(request)
    })
  }
}

function sessionId({ headers }: SessionRequest): string | undefined {
  return parseCookie(String(headers.cookie ?? ''))[COOKIE]
}
