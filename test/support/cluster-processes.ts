import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInProcess } from './command-line.js'
import { freePorts } from './free-ports.js'
import { ServerProcess, type ServerProcessOptions } from './server-process.js'
import { until } from './until.js'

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

type Properties = Readonly<Record<string, string>>

const START_DEADLINE_MS = 60_000

/** How long a client gets to follow a reconnect request before it is asked again. */
const RECONNECT_MS = 3000

/** A set of server processes. Each keeps its name, ports and directory across restarts, as in a real deployment. */
export class ClusterProcesses {
  readonly #ports = new Map<string, Promise<Ports>>()
  readonly #servers = new Map<string, ServerProcess>()
  readonly #directories = new Map<string, string>()

  constructor(
    private readonly properties: Properties = {},
    /** The token for `contexts`, `formed` and `settled`, if access control is enabled. */
    private readonly token?: string
  ) {}

  /** Starts empty nodes side by side, and waits until each sees all of them in these contexts. The first node is always in `_admin`. */
  async form(
    names: readonly string[],
    contexts: readonly string[] = ['_admin', 'default'],
    properties: Properties = {}
  ): Promise<void> {
    const all = { ...(await this.autocluster(names[0]!, contexts)), ...properties }
    const starts = names.map(name => this.start(name, { properties: all }))
    // If one fails, `remove` would miss those that are still starting.
    await Promise.allSettled(starts)
    await Promise.all(starts)
    await this.formed(names, contexts)
  }

  /** Returns the properties with which an empty node joins these contexts, or bootstraps them if it is `first`. */
  async autocluster(first: string, contexts: readonly string[] = ['_admin', 'default']): Promise<Properties> {
    return {
      'axoniq.axonserver.autocluster.first': `localhost:${(await this.ports(first)).internal}`,
      'axoniq.axonserver.autocluster.contexts': contexts.join()
    }
  }

  /** Waits until each of the nodes reports that many members in these contexts, a leader for every context, and no pending changes. */
  async formed(names: readonly string[], contexts: readonly string[] = ['_admin', 'default']): Promise<void> {
    for (const name of names)
      await until(`${name} sees ${names.length} members in ${contexts}`, async () => {
        const listed = await this.contexts(name)
        const complete = listed.filter(({ roles }) => roles.length === names.length)
        return areSettled(listed) && contexts.every(one => complete.some(({ context }) => context === one))
      })
  }

  /** Starts or restarts a node. */
  async start(name: string, options: ServerProcessOptions = {}): Promise<ServerProcess> {
    const { internal, http, grpc } = await this.ports(name)
    const directory = this.#directories.get(name)
    const server = await ServerProcess.start({
      standalone: false,
      startDeadlineMs: START_DEADLINE_MS,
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

  /** Returns a node's working directory, and creates it if the node has not started yet. */
  directory(name: string): string {
    if (!this.#directories.has(name))
      this.#directories.set(name, mkdtempSync(join(tmpdir(), 'myelin-server-')))
    return this.#directories.get(name)!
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
    return runInProcess([...args, '-S', await this.#url(node)])
  }

  /** Like `run`, but returns the standard output, and rejects if the command fails. */
  async succeed(node: string, ...args: string[]): Promise<string> {
    const { exitCode, output, errors } = await this.run(node, ...args)
    if (exitCode !== 0) throw new Error(`${args.join(' ')} exited with ${exitCode}: ${errors}`)
    return output
  }

  async contexts(node: string): Promise<ListedContext[]> {
    return listContexts(await this.#url(node), this.token)
  }

  /** Returns the ids of the clients that are connected to a node. */
  async clients(node: string): Promise<string[]> {
    const response = await fetch(`${await this.#url(node)}/v1/components/clients`)
    const clients = (await response.json()) as { name: string; axonServerNode: string }[]
    return clients.filter(({ axonServerNode }) => axonServerNode === node).map(({ name }) => name)
  }

  /** Asks clients whose tags match a node to reconnect until they are on it. Balancing would move them only once they are idle. */
  async recall(node: string, clientIds: readonly string[]): Promise<void> {
    let askedAtMs = Number.NEGATIVE_INFINITY
    await until(`${clientIds} are on ${node}`, async () => {
      const present = await this.clients(node)
      const absent = clientIds.filter(clientId => !present.includes(clientId))
      if (performance.now() - askedAtMs < RECONNECT_MS) return absent.length === 0
      askedAtMs = performance.now()
      for (const clientId of absent)
        await fetch(`${await this.#url(node)}/v1/instructions?client=${clientId}`, { method: 'PATCH' })
      return absent.length === 0
    })
  }

  /** Waits until the node reports a leader for every context and no pending changes. */
  async settled(node: string): Promise<void> {
    await allSettled(await this.#url(node), this.token)
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#servers.values()].map(server => server.stop('SIGKILL')))
    for (const directory of this.#directories.values())
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  }

  async #url(node: string): Promise<string> {
    return this.#servers.get(node)?.url ?? `http://localhost:${(await this.ports(node)).http}`
  }
}

export async function listContexts(url: string, token?: string): Promise<ListedContext[]> {
  const headers = token === undefined ? {} : { 'AxonIQ-Access-Token': token }
  const response = await fetch(`${url}/v1/public/context`, { headers })
  return (await response.json()) as ListedContext[]
}

/** Waits until the node at this URL reports a leader for every context and no pending changes. */
export async function allSettled(url: string, token?: string): Promise<void> {
  await until(`${url} reports no pending changes`, async () =>
    areSettled(await listContexts(url, token).catch(() => []))
  )
}

function areSettled(contexts: readonly ListedContext[]): boolean {
  return (
    contexts.length > 0 && contexts.every(({ changePending, leader }) => !changePending && leader !== null)
  )
}

/** Whether the output of `myelin contexts` shows this many primaries of the context, and no pending change. */
export function hasPrimaries(output: string, context: string, count: number): boolean {
  const line = output.split('\n').find(text => text.startsWith(`${context} `)) ?? ''
  return line.split('[PRIMARY]').length === count + 1 && !line.includes('changing')
}
