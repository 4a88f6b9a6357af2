import type { Clock, Scheduler } from '../kernel/index.js'
import type { ClientRegistry } from './clients/client-registry.js'
import type { CommandRouter } from './command/command-router.js'
import type { ServedContexts } from './peers/served-contexts.js'
import type { Platform } from './platform/platform.js'
import type { QueryRouter } from './query/query-router.js'
import type { ShutdownGate } from './shutdown-gate.js'

/** The messaging components that every node has. Dependent code selects the components that it needs with `Pick`. */
export interface MessagingComponents {
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly served: ServedContexts
  readonly admission: ShutdownGate
  readonly clients: ClientRegistry
  readonly commands: CommandRouter
  readonly queries: QueryRouter
  readonly platform: Platform
}
