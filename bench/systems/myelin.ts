import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TestAuthority } from '../../test/support/certificates.js'
import { ClusterProcesses } from '../../test/support/cluster-processes.js'
import type { ServerProcess } from '../../test/support/server-process.js'
import { until } from '../../test/support/until.js'
import { type ClassicClient, connectToMyelin, type DcbClient } from './myelin-client.js'
import { type ConnectOptions, retry, type System, withSystems } from './system.js'

export interface MyelinOptions {
  readonly name?: string
  /** The path of a built checkout, by default this one. */
  readonly checkout?: string | undefined
  /** The number of PRIMARY nodes, by default one. */
  readonly nodes?: number
  /** The number of MESSAGING_ONLY nodes, which come after the PRIMARY nodes. */
  readonly messagingNodes?: number
  /** Whether clients and nodes connect with TLS. */
  readonly tls?: boolean | undefined
  /** An access token. Enables access control. */
  readonly token?: string
  /** The contexts to create, by default `default` and `classic`. */
  readonly contexts?: readonly string[]
  /** A context is classic if its name starts with this, by default `classic`. The others are DCB contexts. */
  readonly classicPrefix?: string
  readonly properties?: Readonly<Record<string, string>>
  readonly env?: Readonly<Record<string, string>>
}

const PREFIX = 'axoniq.axonserver'

/** Myelin processes with default settings, in temporary directories. The first node starts as the leader of every context. */
export class Myelin implements System {
  readonly name: string
  readonly cluster = new ClusterProcesses()
  readonly nodes: readonly string[]
  readonly #contexts: readonly string[]
  readonly #classicPrefix: string
  readonly #primaries: number
  readonly #authority: TestAuthority | undefined
  readonly #tlsProperties: Record<string, string> = {}

  static async start(options: MyelinOptions = {}): Promise<Myelin> {
    const myelin = new Myelin(options)
    try {
      await myelin.#form()
      return myelin
    } catch (error) {
      await myelin.stop()
      throw error
    }
  }

  private constructor(private readonly options: MyelinOptions) {
    this.name = options.name ?? 'Myelin'
    this.#contexts = options.contexts ?? ['default', 'classic']
    this.#classicPrefix = options.classicPrefix ?? 'classic'
    this.#primaries = options.nodes ?? 1
    const count = this.#primaries + (options.messagingNodes ?? 0)
    this.nodes = Array.from({ length: count }, (_, i) => `node-${i + 1}`)
    if (!options.tls) return
    this.#authority = new TestAuthority(mkdtempSync(join(tmpdir(), 'myelin-bench-')))
    const { certificate, key } = this.#authority.write('node')
    this.#tlsProperties = {
      [`${PREFIX}.ssl.enabled`]: 'true',
      [`${PREFIX}.ssl.cert-chain-file`]: certificate,
      [`${PREFIX}.ssl.private-key-file`]: key,
      [`${PREFIX}.ssl.internal-trust-manager-file`]: this.#authority.file
    }
  }

  get pids(): number[] {
    return this.nodes.map((_, node) => this.server(node).pid)
  }

  server(node = 0): ServerProcess {
    return this.cluster.server(this.nodes[node]!)
  }

  connect(options: ConnectOptions = {}): Promise<DcbClient | ClassicClient> {
    const credentials = { authority: this.#authority?.issued.certificate, token: this.options.token }
    return connectToMyelin(this.server(options.node).grpcPort, { ...options, ...credentials })
  }

  /** Starts a node, or restarts one that has exited. */
  async startNode(node: number): Promise<void> {
    const { checkout, token, properties, env = {} } = this.options
    const { internal } = await this.cluster.ports(this.nodes[0]!)
    await this.cluster.start(this.nodes[node]!, {
      ...(checkout !== undefined && { checkout }),
      env,
      properties: {
        [`${PREFIX}.autocluster.first`]: `localhost:${internal}`,
        ...(node < this.#primaries && {
          [`${PREFIX}.autocluster.contexts`]: `_admin,${this.#contexts}`,
          [`${PREFIX}.autocluster.dcb`]: this.#contexts
            .filter(context => !context.startsWith(this.#classicPrefix))
            .join()
        }),
        ...(token !== undefined && {
          [`${PREFIX}.accesscontrol.enabled`]: 'true',
          [`${PREFIX}.accesscontrol.token`]: token,
          [`${PREFIX}.accesscontrol.internal-token`]: `internal-${token}`
        }),
        ...this.#tlsProperties,
        ...properties
      }
    })
  }

  /** Waits until every context has a leader, no pending change and this many members. */
  async settle(members = this.nodes.length): Promise<void> {
    await until(`every context has a leader and ${members} members`, async () => {
      const listed = await this.cluster.contexts(this.nodes[0]!)
      const own = listed.filter(({ context }) => this.#contexts.includes(context))
      return (
        listed.every(({ leader, changePending }) => leader !== null && !changePending) &&
        own.filter(({ roles }) => roles.length === members).length === this.#contexts.length
      )
    })
  }

  async stop(): Promise<void> {
    await this.cluster.remove()
    if (this.#authority !== undefined) rmSync(this.#authority.directory, { recursive: true })
  }

  async #form(): Promise<void> {
    for (const node of this.nodes.keys()) await this.startNode(node)
    if (this.nodes.length > 1) await this.settle(this.#primaries)
    if (this.#primaries > 1)
      for (const context of this.#contexts)
        await this.run('transfer-leadership', '-g', context, '-n', this.nodes[0]!)
    for (const [node, name] of this.nodes.entries()) {
      if (node < this.#primaries) continue
      for (const context of this.#contexts)
        await this.run('add-node-to-context', '-c', context, '-n', name, '-r', 'MESSAGING_ONLY')
      await this.settle(node + 1)
    }
    for (const node of this.nodes.keys())
      for (const context of this.#contexts) await this.waitUntilServing(node, context)
  }

  async waitUntilServing(node: number, context = 'default'): Promise<void> {
    const client = await this.connect({ node, context, classic: context.startsWith(this.#classicPrefix) })
    await retry(`${this.nodes[node]} serves ${context}`, () => client.source(-1, 0)).finally(() =>
      client.close()
    )
  }

  /** Runs a `myelin` command until it succeeds, because a node that has just joined may not be ready for it. */
  async run(...args: string[]): Promise<void> {
    await retry(args.join(' '), async () => {
      const { exitCode, errors } = await this.cluster.run(this.nodes[0]!, ...args)
      if (exitCode !== 0) throw new Error(errors)
    })
  }
}

/** Runs `work` with a new Myelin, and stops it afterwards. */
export function withMyelin(options: MyelinOptions, work: (myelin: Myelin) => Promise<void>): Promise<void> {
  return withSystems([() => Myelin.start(options)], ([myelin]) => work(myelin!))
}
