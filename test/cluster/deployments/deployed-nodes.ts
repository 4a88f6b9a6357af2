import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../support/client-checks.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { repository } from '../../support/repository.js'
import type { ServerProcess } from '../../support/server-process.js'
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

/** Runs nodes in network namespaces, with the ports and names from their properties files. */
export class DeployedNodes extends ClusterProcesses {
  readonly #machines = new Map<string, number>()

  constructor(private readonly namespaces: Namespaces) {
    super()
  }

  /** The parent of the nodes' working directories, for files that the nodes share. */
  get root(): string {
    return super.directory('root')
  }

  override directory(name: string): string {
    mkdirSync(join(this.root, name), { recursive: true })
    return join(this.root, name)
  }

  /** Starts or restarts a node. */
  deploy(
    name: string,
    { machine, hostname, properties = {}, env = {} }: NodeDeployment
  ): Promise<ServerProcess> {
    const directory = this.directory(name)
    const lines = Object.entries(properties).map(
      ([key, value]) => `${key.replace(/^_\./, 'axoniq.axonserver.')}=${value}\n`
    )
    if (lines.length > 0) writeFileSync(join(directory, 'axonserver.properties'), lines.join(''))
    this.#machines.set(name, machine)
    return this.start(name, {
      directory,
      env,
      prefix: this.namespaces.prefix(machine, hostname),
      host: this.namespaces.address(machine),
      withoutArguments: true
    })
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
}
