import { createHmac, randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { type Clock, lruCache } from '../kernel/index.js'
import { type Identity, ServerError } from '../wire/index.js'
import type { Answer, AuthenticatorChain, Question } from './authenticator-chain.js'
import { type Grants, parseGrants } from './grants.js'
import { networkOf } from './network-of.js'
import { NetworkQuota } from './network-quota.js'

interface Caller {
  readonly identity: Identity
  readonly grants: Grants
  /** For asking again. Undefined after a login, because passwords are not kept. */
  readonly question: Question | undefined
  /** From then on, the authenticators have to be asked again. */
  staleMs: number
  /** From then on, this identity has no rights. */
  endMs: number
}

const REMEMBERED_MAX = 10_000
const WAITING_LIMITS = { totalMax: 20_000, perNetworkMax: 5_000 }
/** A login cannot be checked again, so it ends: otherwise a browser that stays active would keep its roles forever. */
const LOGIN_MS_MAX = 60 * 60_000

/** Remembers the callers that authenticators have identified, so that not every call has to wait for them. */
export class AuthenticatedCallers {
  /** Calls that wait for the answer to the question of an earlier call. */
  readonly waiting = new NetworkQuota(WAITING_LIMITS)
  readonly #byKey = lruCache<string, Caller>(REMEMBERED_MAX)
  /** Also has the callers that only an open stream or a session still uses. */
  readonly #byIdentity = new WeakMap<Identity, Caller>()
  readonly #pending = new Map<string, Promise<Identity | undefined>>()
  readonly #secret = randomBytes(32)

  constructor(
    readonly chain: AuthenticatorChain,
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly ttlMs: number
  ) {}

  get size(): number {
    return this.#byKey.size
  }

  remembered(question: Question): Identity | undefined {
    const caller = this.#byKey.size === 0 ? undefined : this.#byKey.get(this.#keyOf(question))
    return caller !== undefined && this.clock.monotonicMs() < Math.min(caller.staleMs, caller.endMs)
      ? caller.identity
      : undefined
  }

  /** Undefined: no authenticator accepts the credentials. Calls with equal credentials share one question. */
  ask(question: Question): Identity | undefined | Promise<Identity | undefined> {
    const { token, authorization, certificate, password, from } = question
    if (!(token || authorization || certificate || password)) return undefined
    const key = this.#keyOf(question)
    const pending = this.#pending.get(key)
    if (pending !== undefined) {
      this.waiting.check(networkOf(from))
      return this.waiting.count(networkOf(from), pending)
    }
    const remember = (answer: Answer | undefined) => answer && this.#remember(key, question, answer)
    const answer = this.chain.ask(question)
    if (!(answer instanceof Promise)) return remember(answer)
    const identity = answer.then(remember).finally(() => this.#pending.delete(key))
    this.#pending.set(key, identity)
    return identity
  }

  /** Undefined: the identity has ended. One that is not known here came with a forwarded call, and its own node watches it. */
  grantsOf(identity: Identity): Grants | undefined {
    const caller = this.#byIdentity.get(identity)
    if (caller === undefined) return parseGrants(identity.roles ?? [])
    return this.clock.monotonicMs() < caller.endMs ? caller.grants : undefined
  }

  /** Asks again if the answer is stale, and ends the identity if it is refused now or has other roles. */
  async recheck(identity: Identity): Promise<void> {
    const caller = this.#byIdentity.get(identity)
    if (caller?.question === undefined || this.clock.monotonicMs() < caller.staleMs) return
    try {
      const current = this.remembered(caller.question) ?? (await this.ask(caller.question))
      if (isDeepStrictEqual(current, identity)) caller.staleMs = this.#byIdentity.get(current!)!.staleMs
      else caller.endMs = Number.NEGATIVE_INFINITY
    } catch (error) {
      // An authenticator that is down does not end all open streams. The next check asks again.
      if (!(error instanceof ServerError)) throw error
    }
  }

  #remember(key: string, question: Question, { identity, ttlMs }: Answer): Identity {
    const nowMs = this.clock.monotonicMs()
    const isLogin = question.password !== undefined
    const caller = {
      identity,
      grants: parseGrants(identity.roles ?? []),
      question: isLogin ? undefined : question,
      staleMs: nowMs + Math.min(ttlMs, this.ttlMs),
      endMs: isLogin ? nowMs + LOGIN_MS_MAX : Number.POSITIVE_INFINITY
    }
    this.#byKey.set(key, caller)
    this.#byIdentity.set(identity, caller)
    return identity
  }

  /** Covers all that an authenticator sees. The token comes last, because only it can contain the separator. */
  #keyOf({ from, certificate = '', authorization = '', token = '', user, password }: Question): string {
    if (password === undefined) return `${from}\n${certificate}\n${authorization}\n${token}`
    return createHmac('sha256', this.#secret)
      .update(JSON.stringify([from, user, password]))
      .digest('hex')
  }
}
