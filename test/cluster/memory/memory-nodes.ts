import type { Test } from 'tap'
import type { Administration } from '../../../src/cluster/index.js'
import type { FieldVersions } from '../../../src/cluster/metadata/schema.js'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import type { Logger } from '../../../src/kernel/index.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { MemoryNetwork } from '../../consensus/driver/memory-network.js'
import { event } from '../../eventstore/store-fixture.js'
import { LinkedNodes } from '../../support/linked-nodes.js'
import { MemoryDisk, MemoryNode } from './memory-node.js'
import { SkewedClocks } from './skewed-clocks.js'
import { virtualTime } from './virtual-time.js'

const DEADLINE_MS = 60_000

/** In-process nodes that form clusters like real ones, in virtual time. Each can crash, lose its disk, or be disconnected. */
export class MemoryNodes {
  readonly network = new MemoryNetwork(virtualTime)
  readonly links = new LinkedNodes([], {}, virtualTime)
  readonly random = new SeededRandom(1)
  readonly clocks = new SkewedClocks()
  readonly fatals: string[] = []
  /** Change schemas by node name, to simulate other server versions. Takes effect at the node's next start. */
  readonly schemas = new Map<string, FieldVersions>()
  /** The releases that nodes report, by node name. Takes effect at the node's next start. */
  readonly versions = new Map<string, string>()
  /** The contexts for which every node reports that calls are waiting for memory. */
  readonly contextsShortOfMemory = new Set<string>()
  /** Segment sizes by node name; the default is 64 KiB. Takes effect at the node's next start. */
  readonly segmentBytes = new Map<string, number>()
  /** `min-active-backups` by node name; the default is 1. Takes effect at the node's next start. */
  readonly minActiveBackups = new Map<string, number>()
  /** How nodes say that they restrict their callers, by node name. Takes effect at the node's next start. */
  readonly restrictions = new Map<string, string[]>()
  /** The nodes that say that they have a backup schedule. Takes effect at the node's next start. */
  readonly scheduled = new Set<string>()
  readonly #nodes = new Map<string, MemoryNode>()
  readonly #hosts = new Set<string>()
  readonly #down = new Set<string>()
  /** Applies to nodes that start after it is set. */
  secondaryTimeoutMs = 60_000
  extentBytes: number | undefined
  /** Turn it off if a test does not retry, because balancing may move a leader in the middle of a request. */
  balancesLeaders = true
  /** With 0, a member that has missed a checkpoint needs a state transfer, which is what most scenarios are about. */
  catchUpBytesMax = 0
  #ids = 0

  constructor(private readonly log?: Logger) {
    this.network.filter = (from, to) => this.#mayConnect(from, to)
  }

  async start(name: string, disk = new MemoryDisk(), continueAlone?: string): Promise<MemoryNode> {
    if (!this.#hosts.has(name)) this.links.add(name)
    else {
      this.links.replace(name)
      this.links.start(name)
    }
    this.#hosts.add(name)
    const node = new MemoryNode(name, this, disk, this.log, continueAlone)
    this.#nodes.set(name, node)
    this.#down.delete(name)
    this.links.serve(name, node.cluster.service.methods)
    await node.cluster.open()
    this.connectionsChanged()
    return node
  }

  /** Starts these nodes and forms a cluster in which all of them are members of `default`. */
  async form(...names: string[]): Promise<MemoryNode[]> {
    const nodes: MemoryNode[] = []
    for (const name of names) {
      const node = await this.start(name)
      if (nodes.length === 0) await node.administration.initialise(['default'])
      else await join(node, nodes[0]!)
      nodes.push(node)
    }
    await this.settled()
    return nodes
  }

  /** Returns the node with this name. Despite its type, the result is undefined if the node was never started or was forgotten. */
  node(name: string): MemoryNode {
    return this.#nodes.get(name)!
  }

  /** Forgets a node, which also discards its disk. */
  forget(name: string): void {
    this.#nodes.delete(name)
  }

  has(host: string): boolean {
    return this.#hosts.has(host)
  }

  /** Kills a node and returns its disk. Data that was not fsynced is lost. */
  crash(name: string): MemoryDisk {
    const node = this.node(name)
    const { disk, cluster } = node
    node.process.hasEnded = true
    this.#down.add(name)
    this.network.remove(name)
    this.links.stop(name)
    cluster.stop()
    disk.crash()
    this.connectionsChanged()
    return disk
  }

  async restart(name: string): Promise<MemoryNode> {
    return this.start(name, this.crash(name))
  }

  areConnected(one: string, other: string): boolean {
    return (
      [one, other].every(name => this.#nodes.has(name) && !this.#down.has(name)) &&
      this.#mayConnect(one, other)
    )
  }

  connectionsChanged(): void {
    for (const [name, node] of this.#nodes) if (!this.#down.has(name)) node.link.notifyConnectionListeners()
  }

  fatal(name: string, error: unknown): void {
    this.fatals.push(`${name}: ${String(error)}`)
  }

  randomId(): string {
    return `id-${this.#ids++}`
  }

  /** Whether every running admin node sees a leader for every context and no pending changes. */
  get isSettled(): boolean {
    const adminNodes = this.#running().filter(({ administration }) => administration.isAdminNode)
    return adminNodes.length > 0 && adminNodes.every(({ administration }) => isSettled(administration))
  }

  async settled(): Promise<void> {
    await until('all changes have taken effect', () => this.isSettled)
  }

  /** Appends an event through the context's leader, retrying until one is acknowledged. Returns its token. */
  async append(context = 'default'): Promise<number> {
    let token = -1
    await until(`an event in ${context} is acknowledged`, async () => {
      const store = this.#running().find(node => isLeading(node, context))?.eventStore
      if (store === undefined) return false
      try {
        await store
          .get(context)
          .feature(aggregateFeature)
          .append([event(this.randomId(), 0)])
        token = store.get(context).lastToken()
        return true
      } catch {
        // The leader may have just changed.
        return false
      }
    })
    return token
  }

  async remove(): Promise<void> {
    for (const name of [...this.#nodes.keys()]) if (!this.#down.has(name)) this.crash(name)
  }

  #running(): MemoryNode[] {
    return [...this.#nodes].filter(([name]) => !this.#down.has(name)).map(([, node]) => node)
  }

  /** As in PeerNetwork, nodes of different clusters do not connect. A node without a cluster may connect to any node. */
  #mayConnect(one: string, other: string): boolean {
    const clusters = [one, other].map(name => this.node(name)?.link.clusterId)
    return clusters.includes(undefined) || clusters[0] === clusters[1]
  }
}

/** Creates an empty set of nodes, which are stopped when the test ends. */
export function createNodes(t: Test, log?: Logger): MemoryNodes {
  const nodes = new MemoryNodes(log)
  // The nodes' timers do not keep the process alive, so this one has to.
  const alive = setInterval(() => {}, 1000)
  t.teardown(async () => {
    clearInterval(alive)
    await nodes.remove()
  })
  return nodes
}

export function join(newcomer: MemoryNode, member: MemoryNode, contexts: 'all' | string[] = 'all') {
  return newcomer.administration.join({ first: { host: member.name, port: 8224 }, contexts })
}

/**
 * Advances virtual time until the condition holds. The condition may also depend on real work, so this throws only after the deadline has
 * passed in both virtual and real time.
 */
export async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  const [endMs, realEndMs] = [virtualTime.monotonicMs() + DEADLINE_MS, performance.now() + DEADLINE_MS]
  while (!(await condition())) {
    if (virtualTime.monotonicMs() > endMs && performance.now() > realEndMs)
      throw new Error(`Timed out after ${DEADLINE_MS} ms waiting until ${what}`)
    await virtualTime.sleep(10)
  }
}

/** Waits until checkpoints cover everything that the node has applied so far in these groups. */
export async function checkpointed({ name, consensus, eventStore }: MemoryNode, ...groups: number[]) {
  const { checkpointer } = eventStore
  for (const group of groups) {
    const { index } = consensus.applied(group)
    await until(`${name} has a checkpoint of group ${group}`, async () => {
      await checkpointer.run()
      return (checkpointer.newest(group)?.position.index ?? 0) >= index
    })
  }
}

/** Crashes a node after a checkpoint, removes its journal and any other given directories, and returns its disk. */
export async function withoutJournal(
  nodes: MemoryNodes,
  name: string,
  ...others: string[]
): Promise<MemoryDisk> {
  const node = nodes.node(name)
  await checkpointed(node, ...node.consensus.groups())
  const disk = nodes.crash(name)
  const lost = disk.fs.paths.filter(path => ['/log/', ...others].some(start => path.startsWith(start)))
  for (const path of lost) await disk.fs.remove(path)
  return disk
}

export function rolesOf(administration: Administration, context: string): Record<string, string> {
  const found = administration.contexts().find(other => other.context === context)
  return Object.fromEntries((found?.roles ?? []).map(({ node, role }) => [node, role]))
}

function isLeading({ cluster, consensus, eventStore }: MemoryNode, context: string): boolean {
  const group = cluster.admin.metadata.find(context)?.group
  return group !== undefined && eventStore.has(context) && consensus.status(group)?.role === 'leader'
}

/** Whether this node sees a leader for every context and no pending changes. */
export function isSettled(administration: Administration): boolean {
  return administration.contexts().every(({ changePending, leader }) => !changePending && leader !== null)
}
