import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { ClusterProcesses, type ListedContext } from '../../support/cluster-processes.js'
import type { ServerProcess, ServerProcessOptions } from '../../support/server-process.js'
import { until } from '../../support/until.js'

export const NODES = ['node-1', 'node-2', 'node-3'] as const
export const NEWCOMER = 'node-4'
const CALLS_AT_ONCE = 16

/** A cluster, of three nodes by default, with many contexts that each have their own replication group. */
export class ManyContexts {
  readonly nodes = new ClusterProcesses()
  readonly names: readonly string[]
  readonly deadlineMs: number

  constructor(
    count: number,
    private readonly options: Pick<ServerProcessOptions, 'checkout' | 'env'> & {
      readonly nodes?: readonly string[]
      readonly propertiesOf?: (node: string) => Readonly<Record<string, string>>
      /** Returns whether the context with this index is a DCB context. By default, none is. */
      readonly isDcb?: (index: number) => boolean
    } = {}
  ) {
    this.names = Array.from({ length: count }, (_, i) => `tenant-${i}`)
    this.deadlineMs = 120_000 + 500 * count
  }

  isDcb(context: string): boolean {
    return this.options.isDcb?.(this.names.indexOf(context)) ?? false
  }

  /** Starts empty nodes with a cluster template, and waits until every node has every context. */
  async form(): Promise<void> {
    const { nodes = NODES } = this.options
    const roles = nodes.map(node => ({ node, role: 'PRIMARY' }))
    const template = {
      first: `localhost:${(await this.nodes.ports(NODES[0])).internal}`,
      replicationGroups: [
        { name: '_admin', roles },
        ...this.names.map(name => ({
          name,
          roles,
          contexts: [{ name, ...(this.isDcb(name) && { dcbContext: true }) }]
        }))
      ]
    }
    const text = JSON.stringify({ axoniq: { axonserver: { 'cluster-template': template } } })
    await Promise.all(
      nodes.map(node => {
        writeFileSync(join(this.nodes.directory(node), 'cluster-template.yml'), text)
        return this.nodes.start(node, { ...this.#optionsOf(node), startDeadlineMs: this.deadlineMs })
      })
    )
    await this.#haveMembers(nodes.length)
  }

  /** Restarts a stopped node. */
  start(node: string): Promise<ServerProcess> {
    return this.nodes.start(node, this.#optionsOf(node))
  }

  /** Registers a fourth node, and waits until it is a primary of all contexts. */
  async grow(): Promise<void> {
    await this.nodes.start(NEWCOMER)
    const port = String((await this.nodes.ports(NODES[0])).internal)
    const register = () => this.nodes.run(NEWCOMER, 'register-node', '-h', 'localhost', '-p', port)
    const isListed = async () => (await this.nodes.contexts(NEWCOMER).catch(() => [])).length > 0
    await until(
      'the node is registered',
      async () => (await isListed()) || (await register()).exitCode === 0,
      this.deadlineMs
    )
    await this.#haveMembers(NODES.length + 1)
  }

  ledWithout(lost: string): Promise<void> {
    const other = NODES.find(node => node !== lost)!
    return this.#all(
      `have a leader other than ${lost}`,
      other,
      ({ leader }) => leader !== null && leader !== lost
    )
  }

  /** Waits until a node is ready, as an operator would between restarts. */
  async ready(node: string): Promise<void> {
    const url = `${this.nodes.server(node).url}/actuator/health/readiness`
    await this.#until(`${node} is ready`, async () => (await fetch(url)).ok)
  }

  /** Retries `attempt` for each context until it returns true. */
  async each(what: string, attempt: (context: string) => Promise<boolean>): Promise<void> {
    const waiting = this.names.values()
    const work = async () => {
      for (const name of waiting)
        await until(`${name} ${what}`, () => attempt(name).catch(() => false), this.deadlineMs)
    }
    await Promise.all(Array.from({ length: CALLS_AT_ONCE }, work))
  }

  #optionsOf(node: string): ServerProcessOptions {
    return { ...this.options, properties: this.options.propertiesOf?.(node) ?? {} }
  }

  #haveMembers(count: number): Promise<void> {
    return this.#all(
      `have ${count} members`,
      this.options.nodes?.at(-1) ?? NODES[1],
      ({ leader, roles, changePending }) => leader !== null && !changePending && roles.length === count
    )
  }

  #all(what: string, node: string, holds: (context: ListedContext) => boolean): Promise<void> {
    return this.#until(`all contexts ${what}`, async () => {
      const listed = await this.nodes.contexts(node)
      return listed.length > this.names.length && listed.every(holds)
    })
  }

  /** Polls less often when there are more contexts, because each response costs the node more. */
  #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    return until(
      what,
      async () => (await holds().catch(() => false)) || delay(this.names.length, false),
      this.deadlineMs
    )
  }
}
