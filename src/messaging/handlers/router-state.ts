import type { Clock, Logger, Scheduler, SharedResource } from '../../kernel/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { ShutdownGate } from '../shutdown-gate.js'
import { limitExceededFailure, type MessageFailure } from './error-response.js'
import type { MessageKind, RegistrationListener } from './handler.js'
import { MessageStats } from './message-stats.js'

/** Limits and timeouts for one kind of message. A message that would exceed a limit is rejected with AXONIQ-1900. */
export interface RouterOptions {
  /** Maximum number of messages in progress on this node. A context that has less than a tenth of them is exempt. */
  readonly inProgressMax: number
  /** Maximum number of messages in progress in one context. */
  readonly inProgressPerContextMax: number
  /** Maximum number of messages queued for one handler stream; see `PermitQueue`. */
  readonly waitingMax: number
  /** Maximum size of a message as its handler receives it. A larger one is rejected with AXONIQ-2001. */
  readonly messageBytesMax: number
  /** Age at which an unfinished message fails. Does not apply to streaming queries. */
  readonly timeoutMs: number
  /** Interval between checks for timed-out messages. */
  readonly scanIntervalMs: number
}

export type RouterDeps = Omit<RouterState, 'kind' | 'options' | 'stats' | 'inProgress' | 'checkLimits'>

/** Estimated memory of a message in progress, excluding its bytes. */
export const MESSAGE_BYTES = 1024
const EXEMPT_FRACTION = 0.1

/** The state shared by all contexts of one router: dependencies, statistics, and the usage that counts against the router's limits. */
export class RouterState<Options extends RouterOptions = RouterOptions> {
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  /** Returns a number in [0, 1). */
  readonly random: () => number
  readonly clients: ClientRegistry
  readonly handlers: RegistrationListener
  readonly admission: ShutdownGate
  readonly stats: MessageStats
  readonly memory: SharedResource
  readonly scheduler: Scheduler
  /** Number of messages that are in progress in all contexts. */
  inProgress = 0

  constructor(
    readonly kind: MessageKind,
    readonly options: Options,
    deps: RouterDeps
  ) {
    this.clock = deps.clock
    this.log = deps.log
    this.randomId = deps.randomId
    this.random = deps.random
    this.clients = deps.clients
    this.handlers = deps.handlers
    this.admission = deps.admission
    this.stats = new MessageStats(deps.clock, deps.log)
    this.memory = deps.memory
    this.scheduler = deps.scheduler
  }

  /** Returns the failure for a new message that would exceed a limit on the number of messages, or undefined if it can be admitted. */
  checkLimits(name: string, context: string, inProgressInContext: number): MessageFailure | undefined {
    const { inProgressMax, inProgressPerContextMax } = this.options
    if (this.inProgress >= inProgressMax && inProgressInContext >= EXEMPT_FRACTION * inProgressMax)
      return this.#tooMany(name, 'on this server', inProgressMax)
    if (inProgressInContext >= inProgressPerContextMax)
      return this.#tooMany(name, `in context ${context}`, inProgressPerContextMax)
    return undefined
  }

  #tooMany(name: string, scope: string, limit: number): MessageFailure {
    const messages = this.kind === 'command' ? 'commands' : 'queries'
    return limitExceededFailure(
      `Too many ${messages} are in progress ${scope} (the limit is ${limit}). Retry ${name} later.`
    )
  }
}
