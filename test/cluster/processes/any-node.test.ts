import t from 'tap'
import { EventCalls } from './event-calls.js'
import type { RaftProcess } from './raft-process.js'
import { RaftProcesses } from './raft-processes.js'

const DEADLINE_MS = 20_000

/** Continuously appends to one aggregate through one node, one event at a time. */
class NodeClient {
  readonly codes: string[] = []
  longestMs = 0
  /** Sequence number of the next event. */
  #next = 0
  #isOver = false
  readonly #calls: EventCalls
  readonly #done: Promise<void>

  constructor(
    readonly node: RaftProcess,
    readonly aggregate: number
  ) {
    this.#calls = new EventCalls(node.grpcAddress)
    this.#done = this.#run()
  }

  get acknowledged(): number {
    return this.#next
  }

  /** Waits until `count` more events have been acknowledged. */
  async more(count: number): Promise<void> {
    const target = this.#next + count
    const endMs = performance.now() + DEADLINE_MS
    while (this.#next < target) {
      if (performance.now() > endMs)
        throw new Error(`${this.node.name} stopped acknowledging appends: ${this.codes}`)
      await new Promise(resolve => setTimeout(resolve, 5))
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#done
    this.#calls.close()
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      const beganMs = performance.now()
      const value = this.aggregate * 1_000_000 + this.#next
      const append = { values: [value], aggregate: this.aggregate, firstSequence: this.#next }
      const { code, expected } = await this.#calls.append(append, DEADLINE_MS)
      this.longestMs = Math.max(this.longestMs, performance.now() - beganMs)
      if (code === '') this.#next++
      else {
        this.codes.push(code)
        // The append was stored, but its acknowledgement was lost.
        if (expected === this.#next + 1) this.#next++
        await new Promise(resolve => setTimeout(resolve, 10))
      }
    }
  }
}

t.setTimeout(300_000)
t.test('clients of all nodes keep appending while the leader is stopped or killed', async t => {
  const processes = await RaftProcesses.start()
  t.teardown(() => processes.remove())
  let aggregates = 0
  for (const end of ['stop', 'kill'] as const) {
    const leader = await processes.leader()
    const others = processes.nodes.filter(node => node !== leader)
    const clients = others.map(node => new NodeClient(node, ++aggregates))
    await Promise.all(clients.map(client => client.more(20)))
    await leader[end]()
    await Promise.all(clients.map(client => client.more(20)))
    await Promise.all(clients.map(client => client.stop()))
    const codes = clients.flatMap(client => client.codes)
    t.comment(`${end}: ${codes}; longest ${clients.map(({ longestMs }) => longestMs.toFixed(0))} ms`)
    // Killing a leader leaves the outcome of in-flight appends unknown. A graceful shutdown completes them.
    const allowed = end === 'stop' ? [] : ['AXONIQ-10003', 'AXONIQ-2000']
    t.same(
      codes.filter(code => !allowed.includes(code)),
      [],
      `${end}: no client gets an unexpected error`
    )
    await leader.start()
    await processes.serving()
    for (const client of clients) {
      const reader = new EventCalls(leader.grpcAddress)
      const last = await reader.lastToken(DEADLINE_MS)
      const events = await reader.stream(0, last + 1, DEADLINE_MS)
      reader.close()
      const own = events.filter(event => event.aggregate === client.aggregate)
      t.same(
        own.map(({ sequence }) => sequence),
        Array.from({ length: client.acknowledged }, (_, i) => i),
        `${end}: each append that ${client.node.name} acknowledged is stored exactly once`
      )
    }
  }
})
