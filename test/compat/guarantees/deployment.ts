import type { Test } from 'tap'
import { connect } from '../../../src/client/entry.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { until } from '../../support/until.js'
import { BankProcess, type Deposit } from './bank-process.js'

export interface Stack {
  /** Starts the application, given its arguments. */
  readonly command: readonly string[]
  readonly isDcb: boolean
  readonly jdbcUrl?: string
  /** The settings of the consistency rule that name the consumer. */
  readonly consumer: readonly string[]
}

const NODES = ['one', 'two', 'three']
/** Each caller prefers the node with the same index, and is sent back there after a failover. */
const CALLERS = ['first-caller', 'second-caller']

/** Three nodes, two instances of the application with handlers, and two callers on different nodes. */
export class Deployment {
  readonly callers: BankProcess[] = []
  readonly #instances: BankProcess[] = []
  readonly #nodes = new ClusterProcesses()
  readonly readModel = this.#nodes.directory('read-model')
  #instancesStarted = 0

  constructor(
    t: Test,
    private readonly stack: Stack
  ) {
    t.teardown(async () => {
      for (const application of [...this.callers, ...this.#instances]) application.kill()
      await this.#nodes.remove()
    })
  }

  async start(): Promise<void> {
    await Promise.all(NODES.map(node => this.#startNode(node)))
    await this.#nodes.formed(NODES)
    if (this.stack.isDcb) await this.#nodes.succeed('one', 'convert-context', '-c', 'default', '--yes')
    this.callers.push(...CALLERS.map(id => this.#spawn(id)))
    await this.restartInstance()
    await this.restartInstance()
    await Promise.all(this.callers.map(caller => caller.ready()))
    await Promise.all(
      this.callers.map(caller => caller.succeed('find', { account: 'none', request: 'none' }))
    )
    await this.#callersAtHome()
  }

  async setRule(prefix: string, settings: readonly string[]): Promise<void> {
    const properties = settings.map(setting => `${prefix}.${setting}`)
    await this.#nodes.succeed('one', 'update-context', '-c', 'default', '-prop', ...properties)
    for (const node of NODES)
      await until(`${node} has the rule`, async () =>
        JSON.stringify(await this.#nodes.contexts(node)).includes(prefix)
      )
  }

  async restartLeader(): Promise<void> {
    let leader: string | null | undefined
    await until('the context has a leader', async () => {
      leader = (await this.#nodes.contexts('one')).find(({ context }) => context === 'default')?.leader
      return Boolean(leader)
    })
    await this.#nodes.kill(leader!)
    await this.#startNode(leader!)
    await this.#nodes.formed(NODES)
    await this.#callersAtHome()
  }

  /** Replaces the two instances in turn. */
  async restartInstance(): Promise<void> {
    const number = this.#instancesStarted++
    this.#instances[number % 2]?.kill()
    const instance = this.#spawn(`instance-${number}`, this.readModel, this.stack.jdbcUrl ?? '')
    this.#instances[number % 2] = instance
    await instance.ready()
  }

  /** Returns the number of stored transactions by request. */
  async transactions(): Promise<Map<string, number>> {
    const client = await connect({ servers: this.#addresses() })
    try {
      const counts = new Map<string, number>()
      const head = await client.events.head()
      for await (const { type, data, position } of client.events.stream()) {
        const { request } = data as Deposit
        if (type.endsWith('Deposited')) counts.set(request, (counts.get(request) ?? 0) + 1)
        if (position === head - 1) break
      }
      return counts
    } finally {
      await client.close()
    }
  }

  async #startNode(node: string): Promise<void> {
    const tags = { 'axoniq.axonserver.tags.home-of': CALLERS[NODES.indexOf(node)] ?? 'nobody' }
    await this.#nodes.start(node, { properties: { ...(await this.#nodes.autocluster('one')), ...tags } })
  }

  async #callersAtHome(): Promise<void> {
    for (const [i, id] of CALLERS.entries()) await this.#nodes.recall(NODES[i]!, [id])
  }

  #spawn(...args: string[]): BankProcess {
    return new BankProcess([...this.stack.command, this.#addresses().join(), ...args])
  }

  #addresses(): string[] {
    return NODES.map(node => this.#nodes.server(node).address)
  }
}
