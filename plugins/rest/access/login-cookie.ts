import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { parseCookie, stringifySetCookie } from 'cookie'
import type { Clock } from '../../../src/kernel/index.js'
import type { HttpRequest } from '../../../src/wire/index.js'
import type { Sessions } from './sessions.js'

/** A login that is waiting for the callback from its provider. */
export interface PendingLogin {
  readonly provider: string
  readonly state: string
  readonly saved: Readonly<Record<string, string>>
  /** The URL fragment of the dashboard view to open afterwards. */
  readonly view: string
}

const LIFETIME_MS = 10 * 60_000
const CIPHER = 'aes-256-gcm'
const IV_BYTES = 12
const TAG_BYTES = 16

/**
 * Stores a pending login in the browser, so that unauthenticated clients cannot make the node hold anything. The cookie is encrypted with a
 * key that exists only in this process. Unlike the session cookie it is `SameSite=Lax`, because the callback comes from another site.
 */
export class LoginCookie {
  readonly #key = randomBytes(32)

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly sessions: Pick<Sessions, 'isSecure'>
  ) {}

  /** Returns the `Set-Cookie` value that stores the login for ten minutes. */
  set(request: HttpRequest, login: PendingLogin): string {
    const iv = randomBytes(IV_BYTES)
    const cipher = createCipheriv(CIPHER, this.#key, iv)
    const text = JSON.stringify({ login, expiresMs: this.clock.monotonicMs() + LIFETIME_MS })
    const bytes = Buffer.concat([iv, cipher.update(text), cipher.final(), cipher.getAuthTag()])
    return this.#header(request, bytes.toString('base64url'), LIFETIME_MS / 1000)
  }

  /** Returns the request's pending login, or undefined if the cookie is missing, forged or expired. */
  get(request: HttpRequest): PendingLogin | undefined {
    const value = parseCookie(String(request.headers.cookie ?? ''))[this.#name(request)]
    const bytes = Buffer.from(value ?? '', 'base64url')
    try {
      const decipher = createDecipheriv(CIPHER, this.#key, bytes.subarray(0, IV_BYTES), {
        authTagLength: TAG_BYTES
      })
      decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
      const text = Buffer.concat([decipher.update(bytes.subarray(IV_BYTES, -TAG_BYTES)), decipher.final()])
      const { login, expiresMs } = JSON.parse(text.toString()) as { login: PendingLogin; expiresMs: number }
      return this.clock.monotonicMs() < expiresMs ? login : undefined
    } catch {
      return undefined
    }
  }

  /** Returns the `Set-Cookie` value that deletes the cookie. */
  clear(request: HttpRequest): string {
    return this.#header(request, '', 0)
  }

  #header(request: HttpRequest, value: string, maxAge: number): string {
    const secure = this.sessions.isSecure(request)
    return stringifySetCookie({
      name: this.#name(request),
      value,
      maxAge,
      path: '/',
      httpOnly: true,
      sameSite: 'lax',
      secure
    })
  }

  /** The `__Host-` prefix stops a sibling domain from planting the cookie of a login that an attacker began. */
  #name(request: HttpRequest): string {
    return `${this.sessions.isSecure(request) ? '__Host-' : ''}myelin-login`
  }
}
