import type { Clock, Logger } from '../../kernel/index.js'
import type { AdmissionControl } from '../admission.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { ByteBudget } from '../flow/byte-budget.js'
import { limitExceededFailure, type MessageFailure } from './error-response.js'
import type { MessageKind, RegistrationListener } from './handler.js'
import { MessageStats } from './message-stats.js'

/** Limits and timeouts for one kind of message. A message that would exceed a limit is rejected with AXONIQ-1900. */
export interface RouterOptions {
  /** Maximum number of messages in progress on this node. */
  readonly inProgressMax: number
  /** Maximum number of messages in progress in one context. */
  readonly inProgressPerContextMax: number
  /** Maximum total size of the messages in progress on this node. Subscription queries have a separate budget of the same size. */
  readonly heldBytesMax: number
  /** Maximum number of messages queued for one handler stream; see `PermitQueue`. */
  readonly waitingMax: number
  /** Maximum size of a message as its handler receives it. A larger one is rejected with AXONIQ-2001. */
  readonly messageBytesMax: number
  /** Age at which an unfinished message fails. Does not apply to streaming queries. */
  readonly timeoutMs: number
  /** Interval between checks for timed-out messages. */
  readonly scanIntervalMs: number
}

export interface RouterDeps {
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  readonly clients: ClientRegistry
  readonly handlers: RegistrationListener
  readonly admission: AdmissionControl
}

/** The state shared by all contexts of one router: dependencies, statistics, and the usage that counts against the router's limits. */
export class RouterState<Options extends RouterOptions = RouterOptions> implements RouterDeps {
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  readonly clients: ClientRegistry
  readonly handlers: RegistrationListener
  readonly admission: AdmissionControl
  readonly stats: MessageStats
  readonly budget: ByteBudget
  /** Number of messages that have been passed to `acquire` but not yet to `release`. */
  inProgress = 0

  constructor(
    readonly kind: MessageKind,
    readonly options: Options,
    deps: RouterDeps
  ) {
    this.clock = deps.clock
    this.log = deps.log
    this.randomId = deps.randomId
    this.clients = deps.clients
    this.handlers = deps.handlers
    this.admission = deps.admission
    this.stats = new MessageStats(deps.clock, deps.log)
    this.budget = new ByteBudget(options.heldBytesMax)
  }

  /** Returns the failure for a new message that would exceed a limit, or undefined if it can be admitted. */
  checkLimits(
    name: string,
    bytes: number,
    context: string,
    inProgressInContext: number
  ): MessageFailure | undefined {
    const { inProgressMax, inProgressPerContextMax } = this.options
    if (this.inProgress >= inProgressMax) return this.#tooMany(name, 'on this server', inProgressMax)
    if (inProgressInContext >= inProgressPerContextMax)
      return this.#tooMany(name, `in context ${context}`, inProgressPerContextMax)
    return this.budget.fits(bytes) ? undefined : limitExceededFailure(this.budget.rejectionMessage(name))
  }

  /** Counts a message against the limits until `release`. */
  acquire(message: object, bytes: number): void {
    this.budget.hold(message, bytes)
    this.inProgress++
  }

  release(message: object): void {
    this.budget.release(message)
    this.inProgress--
  }

  #tooMany(name: string, scope: string, limit: number): MessageFailure {
    const messages = this.kind === 'command' ? 'commands' : 'queries'
    return limitExceededFailure(
      `Too many ${messages} are in progress ${scope} (the limit is ${limit}). Retry ${name} later.`
    )
  }
}
