import { spawn } from 'node:child_process'
import { runInProcess } from './command-line.js'
import { freePorts } from './free-ports.js'
import { ServerProcess, type ServerProcessOptions } from './server-process.js'
import { shippedServer } from './shipped-server.js'

export interface ListedContext {
  readonly context: string
  readonly leader: string | null
  readonly roles: readonly { readonly node: string; readonly role: string }[]
  readonly changePending: boolean
}

interface Ports {
  readonly internal: number
  readonly http: number
  readonly grpc: number
}

const DEADLINE_MS = 60_000

/** A set of server processes. Each keeps its name, ports and directory across restarts, as in a real deployment. */
export class ClusterProcesses {
  readonly #ports = new Map<string, Promise<Ports>>()
  readonly #servers = new Map<string, ServerProcess>()
  readonly #directories = new Map<string, string>()

  constructor(private readonly properties: Readonly<Record<string, string>> = {}) {}

  /** Starts or restarts a node. */
  async start(name: string, options: ServerProcessOptions = {}): Promise<ServerProcess> {
    const { internal, http, grpc } = await this.ports(name)
    const directory = this.#directories.get(name)
    const server = await ServerProcess.start({
      standalone: false,
      startDeadlineMs: DEADLINE_MS,
      ...(directory !== undefined && { directory }),
      ...options,
      properties: {
        'axoniq.axonserver.name': name,
        'axoniq.axonserver.internal-port': String(internal),
        'server.port': String(http),
        'axoniq.axonserver.port': String(grpc),
        ...this.properties,
        ...options.properties
      }
    })
    this.#directories.set(name, server.directory)
    this.#servers.set(name, server)
    return server
  }

  ports(name: string): Promise<Ports> {
    const known = this.#ports.get(name)
    if (known !== undefined) return known
    const ports = freePorts(3).then(([internal, http, grpc]) => ({ internal, http, grpc }) as Ports)
    this.#ports.set(name, ports)
    return ports
  }

  server(name: string): ServerProcess {
    return this.#servers.get(name)!
  }

  /** Kills a node with SIGKILL. */
  async kill(name: string): Promise<void> {
    await this.server(name).stop('SIGKILL')
  }

  /** Runs a `myelin` command against a node, in this process. */
  async run(node: string, ...args: string[]): Promise<{ exitCode: number; output: string; errors: string }> {
    const { http } = await this.ports(node)
    return runInProcess([...args, '-S', `http://localhost:${http}`])
  }

  async contexts(node: string): Promise<ListedContext[]> {
    const { http } = await this.ports(node)
    return listContexts(`http://localhost:${http}`)
  }

  /** Returns the ids of the clients that are connected to a node. */
  async clients(node: string): Promise<string[]> {
    const { http } = await this.ports(node)
    const response = await fetch(`http://localhost:${http}/v1/components/clients`)
    const clients = (await response.json()) as { name: string; axonServerNode: string }[]
    return clients.filter(({ axonServerNode }) => axonServerNode === node).map(({ name }) => name)
  }

  /** Waits until the node reports a leader for every context and no pending changes. */
  async settled(node: string): Promise<void> {
    const { http } = await this.ports(node)
    await allSettled(`http://localhost:${http}`)
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#servers.values()].map(server => server.stop('SIGKILL')))
    for (const server of this.#servers.values()) await server.remove()
  }
}

export async function listContexts(url: string): Promise<ListedContext[]> {
  const response = await fetch(`${url}/v1/public/context`)
  return (await response.json()) as ListedContext[]
}

/** Waits until the node at this URL reports a leader for every context and no pending changes. */
export async function allSettled(url: string): Promise<void> {
  await until(`${url} reports no pending changes`, async () => {
    const contexts = await listContexts(url).catch(() => [])
    return (
      contexts.length > 0 && contexts.every(({ changePending, leader }) => !changePending && leader !== null)
    )
  })
}

/** Whether the output of `myelin contexts` shows this many primaries of the context, and no pending change. */
export function hasPrimaries(output: string, context: string, count: number): boolean {
  const line = output.split('\n').find(text => text.startsWith(`${context} `)) ?? ''
  return line.split('[PRIMARY]').length === count + 1 && !line.includes('changing')
}

/** Runs a `myelin` command with `input` on its standard input, and resolves with its exit code, stdout and stderr. */
export function runMyelin(args: readonly string[], cwd?: string, input = '') {
  return new Promise<{ exitCode: number; output: string; errors: string }>(resolve => {
    const child = spawn(process.execPath, [shippedServer(), ...args], { cwd })
    // The command may exit without reading its input.
    child.stdin.on('error', () => {}).end(input)
    let output = ''
    let errors = ''
    child.stdout.on('data', chunk => (output += chunk))
    child.stderr.on('data', chunk => (errors += chunk))
    child.once('close', code => resolve({ exitCode: code ?? -1, output, errors }))
  })
}

/** Polls a condition until it holds. Rejects after `deadlineMs`, with `what` in the error message. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  deadlineMs = DEADLINE_MS
): Promise<void> {
  const endMs = performance.now() + deadlineMs
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`timed out after ${deadlineMs} ms waiting until: ${what}`)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}
