import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../../support/client-checks.js'
import { allSettled, type ListedContext, listContexts, runMyelin } from '../../support/cluster-processes.js'
import { repository } from '../../support/repository.js'
import { ServerProcess } from '../../support/server-process.js'
import { shippedServer } from '../../support/shipped-server.js'
import type { Namespaces } from '../processes/namespaces.js'

/** A node's configuration as an operator would write it. The test adds no settings of its own. */
export interface NodeDeployment {
  /** Index of the network namespace that represents the node's machine, container or pod. */
  readonly machine: number
  /** Host name inside the namespace. Defaults to the real host name. */
  readonly hostname?: string
  /** Contents of `axonserver.properties`. The prefix `_.` is short for `axoniq.axonserver.`. */
  readonly properties?: Readonly<Record<string, string | number>>
  readonly env?: Readonly<Record<string, string>>
}

/**
 * Runs nodes in network namespaces, with the ports and names from their properties files. Each node keeps its directory across restarts.
 */
export class DeployedNodes {
  readonly #directories = new Map<string, string>()
  readonly #servers = new Map<string, ServerProcess>()
  readonly #machines = new Map<string, number>()

  constructor(
    private readonly namespaces: Namespaces,
    /** Parent of the nodes' working directories. */
    private readonly parentDirectory = tmpdir()
  ) {}

  async start(
    name: string,
    { machine, hostname, properties = {}, env = {} }: NodeDeployment
  ): Promise<ServerProcess> {
    const directory = this.directory(name)
    const lines = Object.entries(properties).map(
      ([key, value]) => `${key.replace(/^_\./, 'axoniq.axonserver.')}=${value}\n`
    )
    if (lines.length > 0) writeFileSync(join(directory, 'axonserver.properties'), lines.join(''))
    const server = await ServerProcess.start({
      directory,
      env,
      prefix: this.namespaces.prefix(machine, hostname),
      withoutArguments: true,
      startDeadlineMs: 60_000
    })
    this.#machines.set(name, machine)
    this.#servers.set(name, server)
    return server
  }

  /** Returns the node's working directory, creating it on first use. */
  directory(name: string): string {
    const known = this.#directories.get(name)
    if (known !== undefined) return known
    const made = mkdtempSync(join(this.parentDirectory, `myelin-${name}-`))
    this.#directories.set(name, made)
    return made
  }

  server(name: string): ServerProcess {
    return this.#servers.get(name)!
  }

  /** Returns the node's gRPC address as seen from this process. */
  address(name: string): string {
    return `${this.#host(name)}:${this.server(name).grpcPort}`
  }

  url(name: string): string {
    return `http://${this.#host(name)}:${this.server(name).httpPort}`
  }

  contexts(name: string): Promise<ListedContext[]> {
    return listContexts(this.url(name))
  }

  settled(name: string): Promise<void> {
    return allSettled(this.url(name))
  }

  /** Runs a `myelin` command from this process against a node, and returns its output. Throws if it fails. */
  async run(name: string, ...args: string[]): Promise<string> {
    const { exitCode, output, errors } = await runMyelin([...args, '-S', this.url(name)])
    if (exitCode !== 0) throw new Error(`${args.join(' ')} exited with ${exitCode}: ${errors}`)
    return output
  }

  /** Runs a `myelin` command on the node's machine, in the node's working directory, and returns its output. Throws if it fails. */
  async runLocally(name: string, ...args: string[]): Promise<string> {
    const prefix = this.namespaces.prefix(this.#machines.get(name)!)
    const command = [...prefix, process.execPath, shippedServer(), ...args]
    const { code, output } = await run(command, { cwd: this.directory(name), deadlineMs: 60_000 })
    if (code !== 0) throw new Error(`${args.join(' ')} exited with ${code}: ${output}`)
    return output
  }

  /** Runs `quicktest.js` on a machine. Returns the address to which each of the given servers directed it. */
  async quicktest(machine: number, ...args: string[]): Promise<string[]> {
    const script = join(repository, 'dist/test/cluster/deployments/quicktest.js')
    const command = [...this.namespaces.prefix(machine), process.execPath, script, ...args]
    const { code, output } = await run(command, { deadlineMs: 60_000 })
    if (code !== 0) throw new Error(`the application failed: ${output}`)
    return output.trim().split('\n')
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#servers.values()].map(server => server.stop('SIGKILL')))
    for (const directory of this.#directories.values()) rmSync(directory, { recursive: true, force: true })
  }

  #host(name: string): string {
    return this.namespaces.address(this.#machines.get(name)!)
  }
}
