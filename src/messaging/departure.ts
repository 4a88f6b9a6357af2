import type { Clock, Logger } from '../kernel/index.js'
import type { Admission } from './admission.js'
import type { ClientRegistry } from './clients/client-registry.js'
import type { CommandRouter } from './command/command-router.js'
import type { Platform } from './platform/platform.js'
import type { Queries } from './query/queries.js'
import { WorkInProgress } from './work-in-progress.js'

export interface DepartingNode {
  readonly served: { readonly hasPeers: boolean }
  readonly admission: Admission
  readonly clients: ClientRegistry
  readonly commands: CommandRouter
  readonly queries: Queries
  readonly platform: Platform
  readonly peers: { readonly links: { readonly isLeftAlone: boolean; withdraw(): void } } | undefined
}

export interface DeparturePorts {
  readonly clock: Clock
  readonly log: Logger
}

const CUT_SHORT =
  'the node stops before all messages are answered, and their callers get errors: myelin.grpc.drain-timeout sets how long it waits'
const LOOK_EVERY_MS = 20
/** How long streaming queries may still send responses. They may never end, and callers can repeat them. */
const STREAMS_MS = 1000
/** Share of the timeout in which clients move to other nodes while this node still accepts all their messages. */
const HAND_OVER_SHARE = 0.8
/**
 * How long the node still accepts messages after its last client has left. Another node may have sent a client here just before it
 * learned of the stop, and a client's last call may arrive after the end of its platform stream.
 */
const LINGER_MS = 500

/**
 * Prepares the stop of a node, so that no answer is lost. If there are other nodes, the clients first move there; meanwhile their
 * messages are accepted, but go to handlers on other nodes. After that, or at once on a single node, only work in progress
 * continues, and everything that it does not need is refused.
 */
export function depart(messaging: DepartingNode, ports: DeparturePorts, timeoutMs: number): Promise<void> {
  return new Promise(resolve => new Departure(messaging, ports, timeoutMs, resolve).begin())
}

class Departure {
  readonly #beginMs: number
  readonly #work: WorkInProgress
  /** Ids of streams that were asked to reconnect. By stream, because a client that comes back must be asked again. */
  readonly #asked = new Set<string>()
  /** Since when neither a client nor another node uses this node. */
  #unusedSinceMs: number | undefined

  constructor(
    private readonly node: DepartingNode,
    private readonly ports: DeparturePorts,
    private readonly timeoutMs: number,
    private readonly done: () => void
  ) {
    this.#beginMs = ports.clock.monotonicMs()
    this.#work = new WorkInProgress(node.commands, node.queries, this.#beginMs)
  }

  begin(): void {
    const { admission, commands, peers, queries, served } = this.node
    if (served.hasPeers) {
      admission.leave(this.#work)
      commands.retireHandlers()
      queries.retireHandlers()
      peers?.links.withdraw()
    } else admission.close(this.#work)
    const timer = this.ports.clock.every(LOOK_EVERY_MS, () => {
      if (this.#look()) timer.cancel()
    })
    if (this.#look()) timer.cancel()
  }

  /** True: the node may stop. */
  #look(): boolean {
    const { admission, commands, queries, served } = this.node
    const passedMs = this.ports.clock.monotonicMs() - this.#beginMs
    this.#work.look()
    if (served.hasPeers) this.#askClients()
    if (!admission.isClosed) {
      if (!this.#isHandedOver() && passedMs < this.timeoutMs * HAND_OVER_SHARE) return false
      admission.close(this.#work)
    }
    const { isDone, streams } = this.#work
    const waitMs = isDone ? (streams === 0 ? 0 : Math.min(STREAMS_MS, this.timeoutMs)) : this.timeoutMs
    if (passedMs < waitMs) return false
    if (!isDone)
      this.ports.log.warn({ commands: commands.inProgress, queries: queries.inProgress }, CUT_SHORT)
    this.done()
    return true
  }

  #isHandedOver(): boolean {
    const { clients, peers } = this.node
    if (clients.size > 0 || peers?.links.isLeftAlone === false) {
      this.#unusedSinceMs = undefined
      return false
    }
    const nowMs = this.ports.clock.monotonicMs()
    this.#unusedSinceMs ??= nowMs
    return nowMs - this.#unusedSinceMs >= LINGER_MS
  }

  /** Asks only clients that are not busy, because the Java connector closes its connection within five seconds after that. */
  #askClients(): void {
    const { clients, platform } = this.node
    for (const { clientId, streamId } of clients.all()) {
      if (this.#work.busy.has(clientId) || this.#asked.has(streamId)) continue
      for (const client of clients.all()) if (client.clientId === clientId) this.#asked.add(client.streamId)
      platform.requestReconnect(clientId, 'the node is stopping')
    }
  }
}
