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
  /** The quota is per authenticator, so that a hung one cannot lock out the callers that earlier ones accept. */
  readonly pending: NetworkQuota
}

const DEADLINE_MS = 5_000
const PENDING_LIMITS = { totalMax: 500, perNetworkMax: 100 }

/** Runs the authenticators in order. Each has a timeout and a limit on its pending requests. */
export class AuthenticatorChain {
  /** Number of requests that failed or timed out. */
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

  /**
   * Returns the first authenticator's result that identifies the caller, or undefined if none does or one rejects the caller. Returns a
   * promise only if an authenticator does. Throws AXONIQ-1500 if one fails, and AXONIQ-1900 if one has too many pending requests.
   */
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
    throw new Error(`timed out after ${DEADLINE_MS} ms`)
  }

  /** The cause is only logged, because the caller is not authenticated. */
  #failed({ name }: Authenticator, error: unknown): undefined {
    if (error instanceof ServerError && error.code === 'AXONIQ-1001') return undefined
    this.failures++
    const line = this.#lines.next(name)
    if (line !== undefined) this.log.error({ ...line, authenticator: name, error }, 'authenticator failed')
    throw new ServerError(
      'AXONIQ-1500',
      `Authenticator ${name} is temporarily unable to verify credentials. Try again, or check the server log`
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
      `invalid principal: expected a name of 1 to ${NAME_CHARACTERS_MAX} characters, an array of roles, and an optional numeric ttlMs`
    )
  const id = `authenticator/${authenticator.name}/${name}`
  return { identity: { id, name, roles: formatGrants(parseGrants(roles)) }, ttlMs }
}
