import { AdminClient } from '../../../src/cli/commands/admin/admin-client.js'
import type { ConnectOptions } from '../../../src/client/entry.js'
import type { GroupStatus } from '../../../src/consensus/index.js'
import type { Credentials } from '../../support/bytes-client.js'
import type { ClusterProcesses } from '../../support/cluster-processes.js'
import type { ServerProcess, ServerProcessOptions } from '../../support/server-process.js'
import { ProbeClient } from './probe-client.js'
import type { Security } from './security.js'

/** A node of a cluster, with a connection to its probe. */
export class RaftProcess {
  #probe: ProbeClient | undefined
  #isPaused = false

  constructor(
    private readonly cluster: ClusterProcesses,
    readonly name: string,
    readonly internalPort: number,
    private readonly options: ServerProcessOptions,
    private readonly security: Security | undefined
  ) {}

  /** The node's current or last process. */
  get server(): ServerProcess {
    return this.cluster.server(this.name)
  }

  /** Whether the node is running. It may still be paused by SIGSTOP. */
  get isOpen(): boolean {
    return this.#probe !== undefined && this.server.exitCode === null
  }

  get isResponsive(): boolean {
    return this.isOpen && !this.#isPaused
  }

  get grpcAddress(): string {
    return this.server.address
  }

  /** The channel credentials and token that a client needs to connect. */
  get entry(): Credentials {
    return this.security?.client ?? {}
  }

  /** The same, for `myelin/client`. */
  get clientOptions(): ConnectOptions {
    return this.security?.clientOptions ?? {}
  }

  /** A client for the node's HTTP API, as used by the CLI. */
  get admin(): AdminClient {
    const { security, server } = this
    const scheme = security === undefined ? 'http' : 'https'
    return new AdminClient({
      server: `${scheme}://${server.host}:${server.httpPort}`,
      isJson: true,
      ...(security?.operator ?? { tls: { rejectUnauthorized: true }, token: undefined })
    })
  }

  get probe(): ProbeClient {
    if (this.#probe === undefined) throw new Error(`${this.name} is not running`)
    return this.#probe
  }

  async start(): Promise<void> {
    this.#isPaused = false
    const server = await this.cluster.start(this.name, this.options)
    this.#probe = await ProbeClient.toServer(server)
  }

  /** Returns the status of a Raft group, given by its number or its context. Defaults to the context `default`. */
  status(of?: number | string): Promise<GroupStatus | undefined> {
    return this.probe.command<GroupStatus | undefined>(
      'status',
      typeof of === 'string' ? { context: of } : { group: of }
    )
  }

  pause(): void {
    this.#isPaused = true
    this.server.signal('SIGSTOP')
  }

  resume(): void {
    this.server.signal('SIGCONT')
    this.#isPaused = false
  }

  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  /** Stops the node with SIGTERM, as an operator would, and returns the exit code. */
  stop(): Promise<number | null> {
    return this.#end('SIGTERM')
  }

  async #end(signal: NodeJS.Signals): Promise<number | null> {
    if (this.#isPaused) this.resume()
    const code = await this.server.stop(signal)
    this.#probe?.close()
    this.#probe = undefined
    return code
  }
}
