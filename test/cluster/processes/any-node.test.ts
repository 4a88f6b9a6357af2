import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { until } from '../../support/until.js'
import { EventCalls } from './event-calls.js'

const NAMES = ['a', 'b', 'c']
const PAUSE_MS = 10
const DEADLINE_MS = 20_000

/** Continuously appends to one aggregate through one node, one event at a time. */
class NodeClient {
  readonly codes: string[] = []
  /** Sequence number of the next event. */
  #next = 0
  #isOver = false
  readonly #calls: EventCalls
  readonly #done: Promise<void>

  constructor(
    readonly node: string,
    address: string,
    readonly aggregate: number
  ) {
    this.#calls = new EventCalls(address)
    this.#done = this.#run()
  }

  get acknowledged(): number {
    return this.#next
  }

  /** Waits until `count` more events have been acknowledged. */
  async more(count: number): Promise<void> {
    const target = this.#next + count
    await until(`${this.node} acknowledges appends`, () => this.#next >= target, DEADLINE_MS).catch(error => {
      throw new Error(`${error.message}; errors: ${this.codes}`)
    })
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#done
    this.#calls.close()
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      const value = this.aggregate * 1_000_000 + this.#next
      const append = {
        kind: 'append',
        values: [value],
        aggregate: this.aggregate,
        expected: this.#next
      } as const
      const outcome = await this.#calls.perform(append, DEADLINE_MS)
      if (outcome.kind === 'ok') this.#next++
      else {
        this.codes.push(outcome.code!)
        // The aggregate has no other writer, so an earlier attempt was stored, and its acknowledgement was lost.
        if (outcome.kind === 'fail' && outcome.reason === 'conflict') this.#next++
      }
      await delay(PAUSE_MS)
    }
  }
}

t.setTimeout(300_000)
t.test('clients of all nodes keep appending while the leader is stopped or killed', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  await nodes.form(NAMES)
  const clients: NodeClient[] = []
  const loseLeader = async (signal: NodeJS.Signals, allowed: readonly string[]) => {
    const leader = (await nodes.contexts('a')).find(({ context }) => context === 'default')!.leader!
    const own = NAMES.filter(name => name !== leader).map(
      (name, i) => new NodeClient(name, nodes.server(name).address, clients.length + i + 1)
    )
    clients.push(...own)
    await Promise.all(own.map(client => client.more(20)))
    await nodes.server(leader).stop(signal)
    await Promise.all(own.map(client => client.more(20)))
    await Promise.all(own.map(client => client.stop()))
    t.same(
      own.flatMap(({ codes }) => codes).filter(code => !allowed.includes(code)),
      [],
      `${signal}: no client gets an unexpected error`
    )
    return leader
  }
  // A graceful shutdown completes the appends in flight. Killing a leader leaves their outcome unknown.
  await nodes.start(await loseLeader('SIGTERM', []))
  await nodes.formed(NAMES)
  const killed = await loseLeader('SIGKILL', ['AXONIQ-10003', 'AXONIQ-2000'])

  const reader = new EventCalls((await nodes.start(killed)).address)
  t.teardown(() => reader.close())
  await nodes.formed(NAMES)
  const events = await reader.stream(0, (await reader.lastToken(DEADLINE_MS)) + 1, DEADLINE_MS)
  for (const { node, aggregate, acknowledged } of clients)
    t.same(
      events.filter(event => event.aggregate === aggregate).map(({ sequence }) => sequence),
      Array.from({ length: acknowledged }, (_, i) => i),
      `each append that ${node} acknowledged is stored exactly once`
    )
})
