import { type Client, connect } from '../../../src/client/entry.js'
import { formerPathOf } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { allSettled, listContexts } from '../../support/cluster-processes.js'
import { type Outcome, runInProcess } from '../../support/command-line.js'
import { EventClient } from '../../support/event-client.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'

/**
 * A feature that stores data. `write` runs against the release being saved, and the other steps run against later versions, so all steps
 * must use public APIs only. Once a release has been saved with a feature, do not change what its `write` stores; add a new feature
 * instead. Each step rejects if the server does not behave as expected.
 */
export interface Feature {
  readonly name: string
  /** The first release whose saved data includes this feature. */
  readonly since: string
  /** Set if the feature's contexts live on only some of the nodes. These always include `node-1`, so every step goes through that node. */
  readonly needsCluster?: true
  /** Set if backups do not contain the feature's data. */
  readonly notInBackups?: true
  /** What every node that writes or opens the data must be started with. */
  readonly properties?: Readonly<Record<string, string>>
  write(server: ServerProcess, options: WriteOptions): Promise<void>
  /** Verifies the data through one node, without changing anything. */
  check(server: ServerProcess): Promise<void>
  /** Keeps working with the data, including writes. Runs once, after all checks. */
  resume?(server: ServerProcess): Promise<void>
}

export interface WriteOptions {
  /** When the scheduled events that `check` expects are due, in epoch milliseconds. */
  readonly dueMs: number
  /** Stops a node of the cluster, runs the action, and restarts the node. */
  readonly whileStopped?: (node: string, action: () => Promise<void>) => Promise<void>
}

export const EVENT_API = '/io.axoniq.axonserver.grpc.event'

/** Runs an idempotent CLI command, retrying until it succeeds. The arguments must not contain spaces. */
export function myelin(
  server: ServerProcess,
  command: string,
  runCommand: (args: string[]) => Promise<Outcome> = runInProcess
): Promise<void> {
  const run = async () => {
    const { exitCode, errors } = await runCommand([...command.split(' '), '-S', server.url])
    return exitCode === 0 ? 'succeeded' : errors
  }
  return becomes(`myelin ${command}`, run, 'succeeded')
}

/** Makes a REST request and returns the response body, which is the error message if the request failed. */
export async function rest(
  server: ServerProcess,
  method: string,
  path: string,
  body?: object
): Promise<string> {
  const json = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(server.url + path, { method, ...json })
  const [text, former] = [await response.text(), formerPathOf(path)]
  return former !== undefined && text.includes('"message":"Not Found"')
    ? rest(server, method, former, body)
    : text
}

export async function getJson<T>(server: ServerProcess, path: string): Promise<T> {
  return JSON.parse(await rest(server, 'GET', path)) as T
}

/** Creates a context and waits until it serves reads. `options` are additional fields for the REST request. */
export async function createContext(server: ServerProcess, context: string, options = {}): Promise<void> {
  let response = ''
  const exists = async () => (await listContexts(server.url)).some(listed => listed.context === context)
  await until(`${context} is created`, async () => {
    if (await exists()) return true
    response = await rest(server, 'POST', '/v1/context', { context, ...options })
    return exists()
  }).catch(error => Promise.reject(new Error(`${error}: ${response}`)))
  await allSettled(server.url)
  await becomes(`${context} serves reads`, () => withEvents(server, context, c => c.lastToken()), /^-?\d+$/)
}

const connections = new WeakMap<ServerProcess, Map<string, { events: EventClient; bytes: BytesClient }>>()

/** Returns the clients of a context, which stay open until the server exits. A connection costs much more than a call. */
export function clientsOf(server: ServerProcess, context: string) {
  const known = connections.get(server) ?? new Map()
  connections.set(server, known)
  if (!known.has(context)) {
    const events = new EventClient(server.address, context)
    const bytes = new BytesClient(server.address, context)
    known.set(context, { events, bytes })
    void server.exited.then(() => [events, bytes].map(client => client.close()))
  }
  return connections.get(server)!.get(context)!
}

export async function withEvents<T>(
  server: ServerProcess,
  context: string,
  use: (client: EventClient) => Promise<T>
): Promise<T> {
  return use(clientsOf(server, context).events)
}

export async function withClient<T>(
  server: ServerProcess,
  context: string,
  use: (client: Client) => Promise<T>
): Promise<T> {
  const client = await connect({ servers: [server.address], direct: true, context })
  return use(client).finally(() => client.close())
}

/** Makes a gRPC call of any type with a single request, and returns all the responses. */
export async function call(
  server: ServerProcess,
  context: string,
  path: string,
  request: Buffer = Buffer.alloc(0)
): Promise<Buffer[]> {
  return clientsOf(server, context).bytes.serverStream(path, request).toArray()
}
