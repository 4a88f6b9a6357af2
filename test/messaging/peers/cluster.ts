import {
  AdmissionControl,
  ManualClock,
  type SharedResource,
  silentLogger
} from '../../../src/kernel/index.js'
import {
  Messaging,
  type MessagingCluster,
  type MessagingOptions,
  rulesOf,
  type ServingNodesProvider
} from '../../../src/messaging/index.js'
import { unhurriedScheduler } from '../../support/scheduler.js'
import { clusterWith, defaultOptions, testNode } from '../fixtures.js'
import { Network } from './network.js'

export interface TestNode {
  readonly name: string
  readonly messaging: Messaging
  readonly memory: SharedResource
}

/** An in-memory cluster whose nodes all serve the context `default` and share one clock. */
export class TestCluster {
  readonly clock = new ManualClock()
  readonly network = new Network()
  /** The nodes that cannot reach the leaders of `leaderlessContexts`. */
  readonly leaderless = new Set<string>()
  leaderlessContexts = ['default']
  /** The nodes whose replicas have to catch up. */
  readonly behind = new Set<string>()
  /** The properties of every context. */
  properties: Readonly<Record<string, string>> = {}
  /** What each node last passed to `ServingNodesProvider.leaderless`. */
  readonly unheard = new Map<string, readonly string[]>()
  /** How long each client connection has been idle, on any node. */
  readonly idleTimesMs = new Map<string, number>()
  readonly #silent = new Set<string>()
  readonly #contexts = ['default']
  readonly #nodes = new Map<string, TestNode>()
  readonly #listeners = new Set<() => void>()

  constructor(
    names: readonly string[],
    private readonly options: Partial<MessagingOptions> = {},
    private readonly tags: Readonly<Record<string, Record<string, string>>> = {}
  ) {
    for (const name of names) this.start(name)
    this.network.settle()
  }

  start(name: string, options = this.options, { memory } = new AdmissionControl()): TestNode {
    let ids = 0
    const messaging = new Messaging(
      { ...defaultOptions, heartbeat: { ...defaultOptions.heartbeat, enabled: false }, ...options },
      {
        clock: this.clock,
        scheduler: unhurriedScheduler(),
        log: silentLogger,
        random: Math.random,
        randomId: () => `${name}-${++ids}`,
        node: { ...testNode, name },
        memory,
        idleTimesMs: () => this.idleTimesMs,
        calls: this.network.callsOf(name),
        getCluster: () => clusterWith({ servingNodes: this.#peers(name), ...this.clusterOf(name) })
      }
    )
    const node = { name, messaging, memory }
    this.#nodes.set(name, node)
    this.network.serve(name, [...messaging.peers!.methods, ...messaging.progressSources.methods])
    messaging.start()
    this.#changed()
    return node
  }

  /** Stops a node without closing its connections, like a killed process. */
  kill(name: string): void {
    this.#nodes.delete(name)
    this.network.serve(name, [])
    for (const other of this.#nodes.keys()) this.network.break(name, other)
    this.#changed()
  }

  /** Makes the other nodes regard a node as disconnected. */
  silence(name: string): void {
    this.#silent.add(name)
    this.#changed()
  }

  addContext(context: string): void {
    this.#contexts.push(context)
    this.#changed()
  }

  get(name: string): Messaging {
    return this.#nodes.get(name)!.messaging
  }

  /** Returns the memory that a node has charged to queues, feeds and remote handlers. */
  memoryUsed(name: string): number {
    return this.#nodes.get(name)!.memory.used
  }

  /** Delivers messages and runs deferred work until neither is left. */
  async settle(): Promise<void> {
    do {
      this.network.settle()
      await new Promise(setImmediate)
    } while (
      this.network.step() ||
      [...this.#nodes.values()].some(({ messaging }) => messaging.scheduler.waiting > 0)
    )
  }

  /** Delivers messages between the nodes until the promise settles. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isOver = false
    const end = () => {
      isOver = true
    }
    promise.then(end, end)
    for (let tick = 0; tick < 1000 && !isOver; tick++) {
      this.network.settle()
      await new Promise(setImmediate)
    }
    return promise
  }

  /** Returns the parts of a node's cluster that a subclass supplies. It is called before the subclass has been initialized. */
  protected clusterOf(_node: string): Partial<MessagingCluster> {
    return {}
  }

  /** Returns the cluster view, in which only running nodes are connected. */
  #peers(self: string): ServingNodesProvider {
    return {
      contexts: () => {
        const nodes = [...this.#nodes.keys()].map(name => ({
          ...testNode,
          name,
          connected: name === self || !this.#silent.has(name),
          isPrimary: true,
          tags: this.tags[name] ?? {}
        }))
        return new Map(this.#contexts.map(context => [context, nodes]))
      },
      onChange: listener => this.#listeners.add(listener),
      rules: () => rulesOf(this.properties),
      isBehind: node => this.behind.has(node),
      leaderless: unheard => {
        this.unheard.set(self, unheard)
        return this.leaderless.has(self) ? this.leaderlessContexts : []
      }
    }
  }

  #changed(): void {
    for (const listener of this.#listeners) listener()
  }
}
