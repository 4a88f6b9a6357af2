import { randomBytes } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { type Clock, counter, gauge, type Measurement } from '../../../src/kernel/index.js'
import type { Identity } from '../../../src/wire/index.js'

interface Session {
  readonly identity: Identity
  usedMs: number
}

const COOKIE = 'JSESSIONID'
/** One more login ends the session that this user has not used for longest, and never that of another user. */
const SESSIONS_PER_USER_MAX = 100
const ID_BYTES = 24

/** Browser logins on this node. The rights of a user are not stored here, but checked at each request. */
export class Sessions {
  /** Sorted by last use, the oldest first. */
  readonly #sessions = new Map<string, Session>()
  /** The ids of the sessions of each user, sorted by last use, the oldest first. */
  readonly #ofUser = new Map<string, Set<string>>()
  #replaced = 0

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    /** server.servlet.session.timeout */
    private readonly timeoutMs: number,
    /** server.servlet.session.cookie.secure */
    private readonly isAlwaysSecure = false
  ) {}

  get size(): number {
    return this.#sessions.size
  }

  *measurements(): Iterable<Measurement> {
    this.#removeExpired()
    yield gauge('myelin.http.sessions', 'Browser sessions', this.size)
    yield counter(
      'myelin.http.sessions.replaced',
      'Sessions ended because their user had too many',
      this.#replaced
    )
  }

  identityOf(request: FastifyRequest): Identity | undefined {
    const id = idOf(request)
    const session = id === undefined ? undefined : this.#sessions.get(id)
    if (id === undefined || session === undefined) return undefined
    this.#remove(id)
    const nowMs = this.clock.monotonicMs()
    if (nowMs - session.usedMs > this.timeoutMs) return undefined
    session.usedMs = nowMs
    this.#add(id, session)
    return session.identity
  }

  /** Creates a new session id at each login, against session fixation. */
  begin(request: FastifyRequest, reply: FastifyReply, identity: Identity): void {
    this.end(request, reply)
    const id = randomBytes(ID_BYTES).toString('base64url')
    this.#removeExpired()
    this.#add(id, { identity, usedMs: this.clock.monotonicMs() })
    reply.header('Set-Cookie', cookie(id, this.isAlwaysSecure || request.protocol === 'https'))
  }

  end(request: FastifyRequest, reply: FastifyReply): void {
    const id = idOf(request)
    if (id === undefined) return
    this.#remove(id)
    reply.header(
      'Set-Cookie',
      `${cookie('', this.isAlwaysSecure || request.protocol === 'https')}; Max-Age=0`
    )
  }

  #add(id: string, session: Session): void {
    const ids = this.#ofUser.get(session.identity.id) ?? new Set()
    this.#sessions.set(id, session)
    this.#ofUser.set(session.identity.id, ids.add(id))
    const [oldest] = ids
    if (ids.size <= SESSIONS_PER_USER_MAX) return
    this.#replaced++
    this.#remove(oldest!)
  }

  #remove(id: string): void {
    const user = this.#sessions.get(id)?.identity.id
    if (user === undefined) return
    const ids = this.#ofUser.get(user)!
    this.#sessions.delete(id)
    ids.delete(id)
    if (ids.size === 0) this.#ofUser.delete(user)
  }

  #removeExpired(): void {
    for (const [id, { usedMs }] of this.#sessions) {
      if (this.clock.monotonicMs() - usedMs <= this.timeoutMs) return
      this.#remove(id)
    }
  }
}

function cookie(id: string, isSecure: boolean): string {
  return `${COOKIE}=${id}; Path=/; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`
}

function idOf({ headers }: FastifyRequest): string | undefined {
  const cookies = (headers.cookie ?? '').split(';').map(text => text.trim())
  return cookies.find(text => text.startsWith(`${COOKIE}=`))?.slice(COOKIE.length + 1)
}
