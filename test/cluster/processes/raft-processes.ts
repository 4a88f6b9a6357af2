import { join } from 'node:path'
import { ADMIN_GROUP } from '../../../src/cluster/index.js'
import { defaultPlugins } from '../../../src/kernel/index.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { repository } from '../../support/repository.js'
import { until } from '../../support/until.js'
import { RaftProcess } from './raft-process.js'
import { Security } from './security.js'
import { TcpProxy } from './tcp-proxy.js'

/** Nodes that are always PRIMARY. */
const CORE = ['a', 'b', 'c']
const OTHERS = ['d', 'e']
export const DCB_CONTEXT = 'tagged'
const LEADER_DEADLINE_MS = 30_000
const PLUGINS = join(repository, 'dist', 'test', 'cluster', 'processes')

export interface RaftProcessesOptions {
  /** Whether to route peer traffic through a TCP proxy for each ordered pair of nodes. */
  readonly proxies?: boolean
  /** Whether to add two more nodes, whose roles change as faults are injected. */
  readonly others?: boolean
  /** Whether to add `DCB_CONTEXT` to the classic context `default`. */
  readonly dcb?: boolean
  /** Whether to enable TLS on every port, and access control. */
  readonly secured?: boolean
  readonly properties?: Readonly<Record<string, string>>
  /** The address and command prefix of each node. */
  readonly machines?: readonly { readonly host: string; readonly prefix: readonly string[] }[]
}

/** Three or five complete servers that are members of every replication group. They use the loopback address unless `machines` is set. */
export class RaftProcesses {
  private constructor(
    private readonly cluster: ClusterProcesses,
    readonly nodes: readonly RaftProcess[],
    readonly contexts: readonly string[],
    private readonly proxies: ReadonlyMap<string, TcpProxy>,
    private readonly security: Security | undefined
  ) {}

  static async start(options: RaftProcessesOptions = {}): Promise<RaftProcesses> {
    const names = options.others === true ? [...CORE, ...OTHERS] : CORE
    const contexts = options.dcb === true ? ['default', DCB_CONTEXT] : ['default']
    const security = options.secured === true ? new Security() : undefined
    const cluster = new ClusterProcesses({ ...security?.properties, ...options.properties })
    const ports = await Promise.all(names.map(async name => (await cluster.ports(name)).internal))
    const links = options.proxies === true ? await linkAll(names, ports) : new Map<string, TcpProxy>()
    const nodes = names.map((name, i) => {
      const { host = '127.0.0.1', prefix = [] } = options.machines?.[i] ?? {}
      const proxies = names
        .filter(peer => peer !== name && links.size > 0)
        .map(peer => `${peer}=127.0.0.1:${links.get(`${name}-${peer}`)!.port}`)
      const first = options.machines?.[0]?.host ?? '127.0.0.1'
      const properties = {
        'axoniq.axonserver.hostname': host,
        'axoniq.axonserver.autocluster.first': `${first}:${ports[0]}`,
        'axoniq.axonserver.autocluster.contexts': ['_admin', ...contexts].join(),
        ...(options.dcb === true && { 'axoniq.axonserver.autocluster.dcb': DCB_CONTEXT }),
        'myelin.plugins': [
          join(PLUGINS, 'links-plugin.js'),
          ...defaultPlugins(),
          join(PLUGINS, 'probe-plugin.js')
        ].join(','),
        'links.addresses': proxies.join(','),
        'probe.host': host
      }
      return new RaftProcess(cluster, name, ports[i]!, { host, prefix, properties }, security)
    })
    const processes = new RaftProcesses(cluster, nodes, contexts, links, security)
    try {
      await Promise.all(nodes.map(node => node.start()))
      await processes.serving()
    } catch (error) {
      await processes.remove()
      throw error
    }
    return processes
  }

  /** The nodes that are always PRIMARY. */
  get core(): readonly RaftProcess[] {
    return this.nodes.slice(0, CORE.length)
  }

  get others(): readonly RaftProcess[] {
    return this.nodes.slice(CORE.length)
  }

  /** Returns the proxy through which `from` connects to `to`. */
  link(from: RaftProcess, to: RaftProcess): TcpProxy {
    return this.proxies.get(`${from.name}-${to.name}`)!
  }

  get links(): readonly TcpProxy[] {
    return [...this.proxies.values()]
  }

  /** Returns the node that claims to lead the context in the highest term, or undefined if none does. */
  async findLeader(context?: string): Promise<RaftProcess | undefined> {
    let found: { readonly node: RaftProcess; readonly term: number } | undefined
    for (const node of this.nodes.filter(one => one.isResponsive)) {
      const status = await node.status(context).catch(() => undefined)
      if (status?.role.toLowerCase() !== 'leader' || status.term < (found?.term ?? 0)) continue
      found = { node, term: status.term }
    }
    return found?.node
  }

  async leader(context?: string): Promise<RaftProcess> {
    let found: RaftProcess | undefined
    const isFound = async () => {
      found = await this.findLeader(context)
      return found !== undefined
    }
    await until('there is a leader', isFound, LEADER_DEADLINE_MS)
    return found!
  }

  /** Waits until all three core nodes are primaries of the contexts and `_admin`, and serve up-to-date reads. */
  async serving(deadlineMs = LEADER_DEADLINE_MS): Promise<void> {
    for (const node of this.core) {
      let failure: unknown
      const isServing = () =>
        serves(node, this.contexts).then(
          () => true,
          error => {
            failure = error
            return false
          }
        )
      await until(`${node.name} is serving`, isServing, deadlineMs).catch(() => {
        throw new Error(`${node.name} is not serving: ${failure}\n${this.outputs()}`)
      })
    }
  }

  outputs(): string {
    return this.nodes.map(({ name, server }) => `--- ${name}\n${server.output.slice(-4000)}`).join('\n')
  }

  async remove(): Promise<void> {
    await this.cluster.remove()
    await Promise.all(this.links.map(proxy => proxy.close()))
    this.security?.remove()
  }
}

async function serves(node: RaftProcess, contexts: readonly string[]): Promise<void> {
  for (const context of contexts) await node.probe.command('lastToken', { context })
  // Until `_admin` has all its voters, it cannot survive the loss of a node, no matter how many voters the context has.
  for (const group of [...contexts, ADMIN_GROUP]) {
    const status = await node.status(group)
    const { voters = [], outgoing = [] } = status?.membership.conf ?? {}
    if (voters.length < CORE.length || outgoing.length > 0)
      throw new Error(`group ${status?.group} has voters [${voters}] and outgoing voters [${outgoing}]`)
  }
}

async function linkAll(names: readonly string[], ports: readonly number[]): Promise<Map<string, TcpProxy>> {
  const links = new Map<string, TcpProxy>()
  for (const from of names) {
    for (const [i, to] of names.entries()) {
      if (from === to) continue
      const proxy = await TcpProxy.listen()
      proxy.forwardTo(ports[i]!)
      links.set(`${from}-${to}`, proxy)
    }
  }
  return links
}
