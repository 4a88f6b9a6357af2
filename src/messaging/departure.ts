import type { Clock, Logger } from '../kernel/index.js'
import type { Admission } from './admission.js'
import type { ClientRegistry } from './clients/client-registry.js'
import type { CommandRouter } from './command/command-router.js'
import type { Platform } from './platform/platform.js'
import type { Queries } from './query/queries.js'
import { WorkInProgress } from './work-in-progress.js'

/** The messaging components that take part in draining a node. */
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
  'stopping with messages still in progress; their callers will receive errors (increase myelin.grpc.drain-timeout to wait longer)'
const LOOK_EVERY_MS = 20
/** Grace period for streaming queries. It is short, because they may never end and callers can reissue them. */
const STREAMS_MS = 1000
/** Fraction of the timeout during which clients move to other nodes while this node still accepts all their messages. */
const HAND_OVER_SHARE = 0.8
/**
 * How long the node keeps accepting messages after its last client has left. Another node may have directed a client here just before
 * learning of the shutdown, and a client's last call can arrive after its platform stream has closed.
 */
const LINGER_MS = 500

/**
 * Drains a node before shutdown, so that no response is lost. Resolves when the node may stop, at the latest after `timeoutMs`.
 *
 * If there are other nodes, the clients first move to them; meanwhile their messages are still accepted, but routed to remote handlers.
 * After that (immediately on a standalone node), the node completes the work in progress and rejects every message that this work does not
 * need.
 */
export function depart(messaging: DepartingNode, ports: DeparturePorts, timeoutMs: number): Promise<void> {
  return new Promise(resolve => new Departure(messaging, ports, timeoutMs, resolve).begin())
}

class Departure {
  readonly #beginMs: number
  readonly #work: WorkInProgress
  /** Ids of the streams that were asked to reconnect. Tracked per stream, because a client that comes back must be asked again. */
  readonly #asked = new Set<string>()
  /** The monotonic time since which no client and no other node has been using this node. */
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

  /** Advances the drain. Returns true once the node may stop. */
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

  /**
   * Asks idle clients to reconnect. Busy clients are skipped, because the Java connector closes its connection within five seconds of the
   * request.
   */
  #askClients(): void {
    const { clients, platform } = this.node
    for (const { clientId, streamId } of clients.all()) {
      if (this.#work.busy.has(clientId) || this.#asked.has(streamId)) continue
      for (const client of clients.all()) if (client.clientId === clientId) this.#asked.add(client.streamId)
      platform.requestReconnect(clientId, 'the node is stopping')
    }
  }
}
