import type { Clock, Logger } from '../kernel/index.js'
import {
  type AccessGate,
  type Credentials,
  type HeldCall,
  type Identity,
  OPERATIONS,
  type Operation,
  ServerError
} from '../wire/index.js'
import { NAME_CHARACTERS_MAX } from './access-change.js'
import type { AccessState } from './access-records.js'
import { Attempts } from './attempts.js'
import { AuthenticatedCallers } from './authenticated-callers.js'
import type { Authenticator } from './authenticator.js'
import { AuthenticatorChain } from './authenticator-chain.js'
import { allows, formatGrants, type Grants } from './grants.js'
import { GuessedNames } from './guessed-names.js'
import { KnownCallers } from './known-callers.js'
import { LoginMemory } from './login-memory.js'
import { networkOf } from './network-of.js'
import type { Passwords } from './passwords.js'
import { RefusalLines } from './refusal-lines.js'

export interface AccessControlOptions {
  readonly isClosed: boolean
  /** The applications and users of the cluster. Returns another object after each change. */
  readonly state: () => AccessState
  readonly passwords: Passwords
  readonly authenticators?: readonly Authenticator[]
  /** How long a correct password, or the answer of an authenticator, is remembered. */
  readonly loginTtlMs: number
  readonly clock: Clock
  /** Gets a line for every login, and a limited number of lines for refusals. */
  readonly audit: Logger
}

/** The tag of the metric of refusals, and the `cause` of their errors. */
export type RefusalReason =
  | 'no token'
  | 'unknown token'
  | 'missing role'
  | 'wrong password'
  | 'too many attempts'

/** Identifies callers and checks their rights, with the applications and users of the cluster and the authenticators of this node. */
export class AccessControl implements AccessGate {
  readonly refusals = new Map<RefusalReason, number>()
  readonly authenticated: AuthenticatedCallers
  readonly #attempts: Attempts
  readonly #names: GuessedNames
  readonly #held = new Set<HeldCall>()
  /** Limits the log lines for unknown callers, separately, so that these cannot use up the lines for known ones. */
  readonly #strangers: RefusalLines
  /** Limits the log lines for known callers that lack a right. */
  readonly #lacking: RefusalLines
  readonly #logins: LoginMemory
  #known: KnownCallers

  constructor(private readonly options: AccessControlOptions) {
    this.#attempts = new Attempts(options.clock)
    this.#names = new GuessedNames(options.clock)
    this.#strangers = new RefusalLines(options.clock)
    this.#lacking = new RefusalLines(options.clock)
    this.#logins = new LoginMemory(options.clock, options.loginTtlMs)
    const chain = new AuthenticatorChain(options.authenticators ?? [], options.clock, options.audit)
    this.authenticated = new AuthenticatedCallers(chain, options.clock, options.loginTtlMs)
    this.#known = new KnownCallers(options.state())
  }

  get isClosed(): boolean {
    return this.options.isClosed
  }

  get held(): number {
    return this.#held.size
  }

  identify(credentials: Credentials): Identity | Promise<Identity> {
    const { authenticated } = this
    const found =
      authenticated.remembered(credentials) ??
      this.#application(credentials) ??
      authenticated.ask(credentials)
    if (found instanceof Promise) return found.then(identity => identity ?? this.#refuseStranger(credentials))
    return found ?? this.#refuseStranger(credentials)
  }

  async login(name: string, password: string, from: string): Promise<Identity> {
    // No user has such a long name, and `Attempts` would keep it in memory.
    if (name.length > NAME_CHARACTERS_MAX)
      throw this.#refuse('wrong password', { from }, 'User name or password is wrong')
    const user = this.#callers().user(name)
    // Counted by network, so that guesses from another network do not lock the user out.
    const network = networkOf(from)
    const key = `${name} from ${network}`
    const refuseHaste = () => {
      const waitMs = Math.max(this.#attempts.waitMs(key), this.#names.waitMs(network, key))
      if (waitMs <= 0) return
      const message = `Too many logins from ${from} have failed: try again in ${Math.ceil(waitMs / 1000)} s`
      throw this.#refuse('too many attempts', { user: name, from }, message)
    }
    // This comes first, because a remembered password could otherwise be guessed at full speed.
    refuseHaste()
    const question = { user: name, password, from }
    const remembered = user === undefined ? this.authenticated.remembered(question) : undefined
    if (remembered !== undefined) return remembered
    if (user !== undefined && this.#logins.knows(key, password, user.shown)) return user
    const isRight = await this.options.passwords.verify(password, user?.shown)
    // Authenticators come after the slow check, so that guesses reach them no faster. They never get the password of a registered user.
    const other = user === undefined ? await this.authenticated.ask(question) : undefined
    // Checked again after the wait: otherwise an attacker could test many passwords at the same time.
    refuseHaste()
    if (isRight || other !== undefined) {
      this.#attempts.succeeded(key)
      this.#names.succeeded(network, key)
      if (isRight) this.#logins.remember(key, password, user!.shown!)
      this.options.audit.info({ from }, `[${name}] logged in`)
      return other ?? user!
    }
    this.#attempts.failed(key)
    this.#names.failed(network, key)
    throw this.#refuse('wrong password', { user: name, from }, 'User name or password is wrong')
  }

  may(identity: Identity, operation: Operation, context: string | undefined): boolean {
    const grants = this.grantsOf(identity)
    return grants !== undefined && allows(grants, operation, context)
  }

  check(identity: Identity, operation: Operation, context: string | undefined): void {
    if (this.may(identity, operation, context)) return
    throw this.#lackOf(identity, operation, context)
  }

  /** Undefined: the identity is no longer valid. */
  grantsOf(identity: Identity): Grants | undefined {
    return (identity.roles === undefined ? this.#callers() : this.authenticated).grantsOf(identity)
  }

  rolesOf(identity: Identity): readonly string[] {
    return formatGrants(this.grantsOf(identity) ?? [])
  }

  hold(call: HeldCall): () => void {
    this.#held.add(call)
    return () => void this.#held.delete(call)
  }

  /** Call this after the applications or users of the cluster have changed. Ends open calls whose callers have lost the right to them. */
  changed(): void {
    for (const call of [...this.#held]) {
      const { identity, operation, context } = call
      if (this.may(identity, operation, context)) continue
      this.#held.delete(call)
      call.refuse(this.#lackOf(identity, operation, context))
    }
  }

  /** Call this every few seconds. Asks the authenticators again about the callers of open calls, and ends those that they refuse now. */
  async recheck(): Promise<void> {
    const identities = new Set<Identity>()
    for (const { identity } of this.#held) if (identity.roles !== undefined) identities.add(identity)
    await Promise.all([...identities].map(identity => this.authenticated.recheck(identity)))
    if (identities.size > 0) this.changed()
  }

  #application({ token, certificate }: Credentials): Identity | undefined {
    if (token) return this.#callers().byToken(token)
    return certificate === undefined ? undefined : this.#callers().application(certificate)
  }

  #refuseStranger({ token, from }: Credentials): never {
    if (token) throw this.#refuse('unknown token', { from }, 'The access token is not known here')
    throw this.#refuse('no token', { from }, 'This server wants an access token', 'AXONIQ-1000')
  }

  #callers(): KnownCallers {
    const state = this.options.state()
    if (this.#known.state !== state) this.#known = new KnownCallers(state)
    return this.#known
  }

  #lackOf(identity: Identity, operation: Operation, context = 'any'): ServerError {
    const { name } = identity
    if (this.grantsOf(identity) === undefined)
      return this.#refuse(
        'unknown token',
        { user: name },
        `${name} is gone, or has another token or password`
      )
    const wanted: readonly string[] = OPERATIONS[operation]
    return this.#refuse(
      'missing role',
      { user: name, operation, context },
      wanted.length === 0
        ? `${name} has no role in context ${context}`
        : `${name} may not do ${operation} in context ${context}: it needs ${wanted.join(' or ')} there`
    )
  }

  #refuse(
    reason: RefusalReason,
    fields: Readonly<Record<string, string>>,
    message: string,
    code: 'AXONIQ-1000' | 'AXONIQ-1001' = 'AXONIQ-1001'
  ): ServerError {
    this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + 1)
    const { user = '<anonymous>', from } = fields
    const line = from === undefined ? this.#lacking.next(user) : this.#strangers.next(networkOf(from))
    if (line !== undefined) this.options.audit.warn({ ...fields, ...line }, `[${user}] refused: ${reason}`)
    return new ServerError(code, message, { cause: reason })
  }
}
