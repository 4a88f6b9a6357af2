import { command } from '../../messaging/fixtures.js'
import { queryRequest } from '../../messaging/query/fixtures.js'
import { call, json } from '../../plugins/rest/http-client.js'
import { ClusterProcesses, type ListedContext } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'

const PRIMARIES = ['p1', 'p2', 'p3', 'p4']
const OTHERS = ['b1', 'b2']
/** The server waits at most 10 s for an append to commit, so this is long enough for any response. */
const RESPONSE_TIMEOUT_MS = 15_000

/** Space-separated node names by role: P for primary, A for active backup, B for passive backup, M for messaging-only. */
export type Layout = Readonly<Partial<Record<'P' | 'A' | 'B' | 'M', string>>>

const ROLES = { P: 'PRIMARY', A: 'ACTIVE_BACKUP', B: 'PASSIVE_BACKUP', M: 'MESSAGING_ONLY' } as const

/** Six nodes whose contexts have members in different roles. Killing one node shows the effect on each role. */
export class RoleCluster extends ClusterProcesses {
  readonly #clients = new Map<string, EventClient>()
  readonly #sequences = new Map<string, number>()

  /** Forms a cluster of four `_admin` nodes and two nodes that are in no context. */
  async bootstrap(
    properties: Readonly<Record<string, Readonly<Record<string, string>>>> = {}
  ): Promise<void> {
    await Promise.all(
      [...PRIMARIES, ...OTHERS].map(name => this.start(name, { properties: properties[name] ?? {} }))
    )
    const { internal } = await this.ports('p1')
    const join = ['register-node', '-h', 'localhost', '-p', `${internal}`]
    await this.succeed('p1', 'init-cluster')
    await Promise.all([
      ...PRIMARIES.slice(1).map(name => this.succeed(name, ...join)),
      ...OTHERS.map(name => this.succeed(name, ...join, '--no-contexts'))
    ])
    await this.settled('p1')
  }

  async create(contexts: Readonly<Record<string, Layout>>): Promise<void> {
    for (const [context, layout] of Object.entries(contexts)) {
      const roles = Object.entries(layout).flatMap(([role, nodes]) =>
        nodes.split(' ').map(node => ({ node, role: ROLES[role as keyof typeof ROLES] }))
      )
      const { status, text } = await call(
        `${this.server('p1').url}/v1/context`,
        'POST',
        json({ context, roles })
      )
      if (status !== 202) throw new Error(`${context}: ${text}`)
    }
    await this.settled('p1')
  }

  client(node: string, context: string): EventClient {
    const { address } = this.server(node)
    const key = `${address} ${context}`
    const known = this.#clients.get(key)
    if (known !== undefined) return known
    const client = new EventClient(address, context)
    this.#clients.set(key, client)
    return client
  }

  /** Appends one event and returns the error code, or an empty string on success. */
  async append(node: string, context: string): Promise<string> {
    const sequence = (this.#sequences.get(context) ?? 0) + 1
    this.#sequences.set(context, sequence)
    return codeOf(this.client(node, context).append(`${context}-${sequence}`, 0, 1))
  }

  /** Appends to all these contexts concurrently, and returns the error codes by context. */
  async appendAll(node: string, contexts: readonly string[]): Promise<Record<string, string>> {
    const codes = await Promise.all(contexts.map(context => this.append(node, context)))
    return Object.fromEntries(contexts.map((context, i) => [context, codes[i]!]))
  }

  /** Sends a command and a query to the node, and returns both results as strings. */
  async messages(node: string, context: string): Promise<string[]> {
    const client = this.client(node, context)
    const path = '/io.axoniq.axonserver.grpc'
    const responses = [
      client.unary(`${path}.command.CommandService/Dispatch`, command()),
      client.unary(`${path}.query.QueryService/Query`, queryRequest())
    ]
    return Promise.all(responses.map(response => response.then(String, String)))
  }

  async context(node: string, name: string): Promise<ListedContext> {
    const found = (await this.contexts(node)).find(({ context }) => context === name)
    if (found === undefined) throw new Error(`${node} does not list ${name}`)
    return found
  }

  async hasLeader(node: string, ...names: string[]): Promise<void> {
    await until(`${node} sees a running leader for ${names}`, async () => {
      const contexts = (await this.contexts(node)).filter(({ context }) => names.includes(context))
      return contexts.every(({ leader }) => leader !== null && this.server(leader).exitCode === null)
    })
  }

  override async remove(): Promise<void> {
    for (const client of this.#clients.values()) client.close()
    await super.remove()
  }
}

async function codeOf(response: Promise<unknown>): Promise<string> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<string>(resolve => {
    timer = setTimeout(resolve, RESPONSE_TIMEOUT_MS, `no response within ${RESPONSE_TIMEOUT_MS} ms`)
  })
  const code = response.then(
    () => '',
    (error: unknown) => /AXONIQ-\d+/.exec(String(error))?.[0] ?? String(error)
  )
  return Promise.race([code, late]).finally(() => clearTimeout(timer))
}
