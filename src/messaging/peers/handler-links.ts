import { type Clock, DelayedTask, type Timer } from '../../kernel/index.js'
import type { StreamCall, StreamListener } from '../../wire/grpc/index.js'
import type { ContextCloseReason } from '../context-close-reason.js'
import { nodeStoppingError } from '../shutdown-gate.js'
import { InboundLink, type InboundLinkDeps } from './inbound-link.js'
import { OutboundLink, type OutboundLinkDeps } from './outbound-link.js'
import type { ServedContexts } from './served-contexts.js'

/** How long to wait for a node to report its handlers. After that, messages without a handler fail. */
const DISCOVERY_TIMEOUT_MS = 5_000
/** Delay before a closed link is reopened. */
const RETRY_MS = 250

type RemoteDeps = Omit<OutboundLinkDeps, 'ready' | 'closed'>
type OfferedDeps = Omit<InboundLinkDeps, 'closed'>

export interface HandlerLinksDeps extends RemoteDeps, OfferedDeps {
  readonly clock: Clock
  readonly served: ServedContexts
}

const PROBES_MAX = 16

/** Manages the links over which nodes use each other's handlers. For each context and peer, there is one outbound and one inbound link. */
export class HandlerLinks {
  /** The outbound links, by context and node. */
  readonly #remote = new Map<string, OutboundLink>()
  readonly #retryQueue = new LinkRetryQueue()
  readonly #offered = new Set<InboundLink>()
  /** The timeouts for nodes that have not reported their handlers yet, by context and node. */
  readonly #discoveryTimeouts = new Map<string, Timer>()
  /**
   * The (context, node) pairs for which handler discovery has started. Discovery runs only once per pair. If a handler disconnects later,
   * `HandlerWaitQueue` waits for it instead.
   */
  readonly #discoveryStarted = new Set<string>()
  #isWithdrawn = false
  readonly #retry: DelayedTask

  constructor(private readonly deps: HandlerLinksDeps) {
    this.#retry = new DelayedTask(deps.clock, () => this.#reconcile())
    deps.served.onChange(() => this.#reconcile())
  }

  /** Returns the queue length of each outbound link. Messages are queued when the peer or the connection is slow. */
  queues(): Iterable<{ context: string; node: string; waiting: number }> {
    return this.#remote.values()
  }

  /** Accepts an inbound link from a node that wants to use the local handlers. */
  accept(call: StreamCall): StreamListener {
    const offered = new InboundLink(call, {
      closed: closed => this.#offered.delete(closed),
      ...this.deps
    })
    this.#offered.add(offered)
    if (this.#isWithdrawn) offered.withdraw()
    return offered
  }

  /** Whether every peer has acknowledged `withdraw`, so that no more messages will arrive for local handlers. */
  get isWithdrawalAcked(): boolean {
    return this.#isWithdrawn && [...this.#offered].every(({ isWithdrawalAcked }) => isWithdrawalAcked)
  }

  /** Asks all other nodes to stop using the local handlers, because this node is about to stop. */
  withdraw(): void {
    if (this.#isWithdrawn) return
    this.#isWithdrawn = true
    for (const offered of this.#offered) offered.withdraw()
  }

  closeContext(context: string, { reason, error }: ContextCloseReason): void {
    for (const key of [...this.#discoveryStarted].filter(started =>
      started.startsWith(linkKey(context, ''))
    )) {
      this.#discoveryStarted.delete(key)
      this.#discoveryTimeouts.get(key)?.cancel()
      this.#discoveryTimeouts.delete(key)
    }
    for (const offered of [...this.#offered]) if (offered.context === context) offered.terminate(error)
    for (const remote of [...this.#remote.values()]) if (remote.context === context) remote.close(reason)
  }

  stop(): void {
    this.#retry.stop()
    for (const offered of [...this.#offered]) offered.terminate(nodeStoppingError())
    for (const remote of [...this.#remote.values()]) remote.closeNow('this node is stopping')
  }

  /** Opens and closes outbound links so that they match the cluster's current list of nodes. */
  #reconcile(): void {
    if (this.#retry.isStopped) return
    this.#retryQueue.releaseProbes()
    const desired = new Set<string>()
    for (const [context, nodes] of this.deps.served.knownPeers) {
      for (const node of nodes) this.#startDiscovery(context, node)
    }
    for (const [context, nodes] of this.deps.served.peers) {
      for (const node of nodes) {
        const key = linkKey(context, node)
        desired.add(key)
        if (this.#retryQueue.has(context, node)) this.#retry.schedule(RETRY_MS)
        else if (!this.#remote.has(key)) this.#open(context, node)
      }
    }
    for (const [key, remote] of [...this.#remote])
      if (!desired.has(key))
        remote.close('the peer is disconnected, or one of the two nodes no longer serves the context')
  }

  #open(context: string, node: string): void {
    const remote = new OutboundLink(context, node, {
      ready: () => {
        this.#endDiscovery(context, node)
        this.#retryQueue.releaseAll(node)
      },
      closed: closed => this.#closed(closed),
      ...this.deps
    })
    this.#remote.set(linkKey(context, node), remote)
  }

  /**
   * Starts waiting for a node to report its handlers, even if the node is not connected yet. Until the report arrives, messages without a
   * known handler are held, because their handler may be on that node.
   */
  #startDiscovery(context: string, node: string): void {
    const key = linkKey(context, node)
    if (this.#discoveryStarted.has(key)) return
    this.#discoveryStarted.add(key)
    this.#discoveryTimeouts.set(
      key,
      this.deps.clock.after(DISCOVERY_TIMEOUT_MS, () => this.#endDiscovery(context, node))
    )
    for (const awaited of this.#awaited(context)) awaited.startDiscovery()
  }

  #endDiscovery(context: string, node: string): void {
    const key = linkKey(context, node)
    this.#discoveryTimeouts.get(key)?.cancel()
    if (!this.#discoveryTimeouts.delete(key)) return
    for (const awaited of this.#awaited(context)) awaited.endDiscovery()
  }

  #awaited(context: string): readonly { startDiscovery(): void; endDiscovery(): void }[] {
    const { commands, queries } = this.deps
    return [commands.context(context).awaited, queries.context(context).awaited]
  }

  #closed(remote: OutboundLink): void {
    this.#remote.delete(linkKey(remote.context, remote.node))
    this.#retryQueue.add(remote.context, remote.node)
    this.#retry.schedule(RETRY_MS)
  }
}

function linkKey(context: string, node: string): string {
  return `${context}\n${node}`
}

/**
 * Closed links that are waiting to be reopened. A peer rejects every link while it is starting, and retrying all links at once would slow
 * its startup. Only a few links per peer are therefore retried at a time, until the peer accepts a link.
 */
export class LinkRetryQueue {
  /** For each node, the contexts whose links have closed, in closing order. No set is empty. */
  readonly #byNode = new Map<string, Set<string>>()

  add(context: string, node: string): void {
    this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<string>()).add(context))
  }

  has(context: string, node: string): boolean {
    return this.#byNode.get(node)?.has(context) === true
  }

  /** Dequeues the `PROBES_MAX` oldest links of each node, which allows those links to be retried. */
  releaseProbes(): void {
    for (const [node, contexts] of this.#byNode) {
      for (const context of [...contexts].slice(0, PROBES_MAX)) contexts.delete(context)
      if (contexts.size === 0) this.#byNode.delete(node)
    }
  }

  releaseAll(node: string): void {
    this.#byNode.delete(node)
  }
}
