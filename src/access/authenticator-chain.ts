import { type Clock, type Logger, TIMED_OUT, withTimeout } from '../kernel/index.js'
import { type Identity, ServerError } from '../wire/index.js'
import { NAME_CHARACTERS_MAX } from './access-change.js'
import type { AuthenticationRequest, Authenticator, Principal } from './authenticator.js'
import { formatGrants, parseGrants } from './grants.js'
import { networkOf } from './network-of.js'
import { NetworkQuota } from './network-quota.js'
import { RefusalLines } from './refusal-lines.js'

export type Question = Omit<AuthenticationRequest, 'signal'>

export interface Answer {
  readonly identity: Identity
  readonly ttlMs: number
}

interface Link {
  readonly authenticator: Authenticator
  /** Each authenticator has its own, so that one that hangs does not lock out the callers of those before it. */
  readonly pending: NetworkQuota
}

const DEADLINE_MS = 5_000
const PENDING_LIMITS = { totalMax: 500, perNetworkMax: 100 }

/** Asks the authenticators in order, each with a deadline and a bound on its open questions. */
export class AuthenticatorChain {
  /** Questions that ended with an error or too late. */
  failures = 0
  readonly #links: readonly Link[]
  readonly #lines: RefusalLines

  constructor(
    authenticators: readonly Authenticator[],
    private readonly clock: Clock,
    private readonly log: Logger
  ) {
    this.#links = [...authenticators]
      .sort((one, other) => (one.order ?? 0) - (other.order ?? 0))
      .map(authenticator => ({ authenticator, pending: new NetworkQuota(PENDING_LIMITS) }))
    this.#lines = new RefusalLines(clock)
  }

  get pending(): number {
    return this.#links.reduce((sum, { pending }) => sum + pending.total, 0)
  }

  /** Undefined: none knows the caller, or one refuses it. Returns a promise only if an authenticator does. */
  ask(question: Question, index = 0): Answer | undefined | Promise<Answer | undefined> {
    const link = this.#links[index]
    if (link === undefined) return undefined
    const next = (answer: Answer | 'passed' | undefined) =>
      answer === 'passed' ? this.ask(question, index + 1) : answer
    const answer = this.#askOne(link, question)
    return answer instanceof Promise ? answer.then(next) : next(answer)
  }

  #askOne({ authenticator, pending }: Link, question: Question) {
    const network = networkOf(question.from)
    pending.check(network)
    const late = new AbortController()
    try {
      const principal = authenticator.authenticate({
        ...question,
        get signal() {
          return late.signal
        }
      })
      if (!principal || !('then' in principal)) return answerOf(authenticator, principal)
      return pending
        .count(network, this.#inTime(principal, late))
        .then(given => answerOf(authenticator, given))
        .catch((error: unknown) => this.#failed(authenticator, error))
    } catch (error) {
      return this.#failed(authenticator, error)
    }
  }

  async #inTime<T>(answer: Promise<T>, late: AbortController): Promise<T> {
    const result = await withTimeout({ clock: this.clock, timeoutMs: DEADLINE_MS }, () => answer)
    if (result !== TIMED_OUT) return result
    late.abort()
    throw new Error(`no answer within ${DEADLINE_MS} ms`)
  }

  /** The reason goes to the log only, because the caller is a stranger. */
  #failed({ name }: Authenticator, error: unknown): undefined {
    if (error instanceof ServerError && error.code === 'AXONIQ-1001') return undefined
    this.failures++
    const line = this.#lines.next(name)
    if (line !== undefined) this.log.error({ ...line, authenticator: name, error }, 'an authenticator failed')
    throw new ServerError(
      'AXONIQ-1500',
      `The authenticator ${name} cannot check credentials now: try again, or see the log of the server`
    )
  }
}

function answerOf(authenticator: Authenticator, principal: Principal | undefined): Answer | 'passed' {
  if (!principal) return 'passed'
  const { name, roles, ttlMs = Number.POSITIVE_INFINITY } = principal
  if (
    typeof name !== 'string' ||
    name === '' ||
    name.length > NAME_CHARACTERS_MAX ||
    !Array.isArray(roles) ||
    Number.isNaN(Number(ttlMs))
  )
    throw new Error(
      `its answer must have a name of 1 to ${NAME_CHARACTERS_MAX} characters, a list of roles, and a number or nothing as ttlMs`
    )
  const id = `authenticator/${authenticator.name}/${name}`
  return { identity: { id, name, roles: formatGrants(parseGrants(roles)) }, ttlMs }
}
