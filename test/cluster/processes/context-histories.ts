import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { SeededRandom } from '../../../src/storage/testing.js'
import type { LoggedValue } from '../../simulation/history/operation.js'
import { EventCalls } from './event-calls.js'
import { History, type Request } from './history.js'
import { type ManyContexts, NODES } from './many-contexts.js'

const CALL_DEADLINE_MS = 10_000
const CLIENTS = 4
const PAUSE_MS = 100

/** Runs clients against many contexts, and records a separate history for each context. */
export class ContextHistories {
  readonly #histories: ReadonlyMap<string, History>
  readonly #calls = new Map<string, EventCalls>()
  #nextValue = 1
  #isOver = false
  #working: Promise<unknown> = Promise.resolve()

  constructor(private readonly cluster: ManyContexts) {
    this.#histories = new Map(cluster.names.map(name => [name, new History()]))
  }

  of(context: string): History {
    return this.#histories.get(context)!
  }

  /** Starts appending to and reading from random contexts on random nodes, until `stop` is called. */
  start(): void {
    const { names } = this.cluster
    const random = new SeededRandom(1)
    const anyNode = () => NODES[random.below(NODES.length)]!
    const work = async () => {
      while (!this.#isOver) {
        const context = names[random.below(names.length)]!
        await this.#append(anyNode(), context)
        await this.#read(anyNode(), context)
        await delay(PAUSE_MS)
      }
    }
    this.#working = Promise.all(Array.from({ length: CLIENTS }, work))
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#working
  }

  async close(): Promise<void> {
    await this.stop()
    for (const calls of this.#calls.values()) calls.close()
  }

  appendToAll(node: string): Promise<void> {
    return this.cluster.each(`acknowledges an append on ${node}`, context => this.#append(node, context))
  }

  readAll(node: string): Promise<void> {
    return this.cluster.each(`serves a read on ${node}`, context => this.#read(node, context))
  }

  /** Throws unless these nodes have identical events that are consistent with every recorded response. Returns the number of events. */
  async check(nodes: readonly string[], deadlineMs = CALL_DEADLINE_MS): Promise<number> {
    const replicas = new Map<string, LoggedValue[][]>()
    await this.cluster.each('is read from all nodes', async context => {
      const count = 1 + (await this.#on(nodes[0]!).in(context).lastToken(deadlineMs))
      const logs = await Promise.all(
        nodes.map(node => this.#on(node).in(context).stream(0, count, deadlineMs, true))
      )
      replicas.set(context, logs)
      return logs.every(log => log.length === count)
    })
    let events = 0
    for (const [context, [log, ...others]] of replicas) {
      for (const other of others) assert.deepEqual(other, log, `the replicas of ${context} differ`)
      this.of(context).check(this.cluster.isDcb(context) ? renumbered(log!) : log!)
      events += log!.length
    }
    return events
  }

  #append(node: string, context: string): Promise<boolean> {
    const values = [this.#nextValue++, this.#nextValue++]
    return this.#perform(node, context, { kind: 'append', values, aggregate: values[0]!, expected: 0 })
  }

  #read(node: string, context: string): Promise<boolean> {
    return this.#perform(node, context, { kind: 'read' })
  }

  async #perform(node: string, context: string, request: Request): Promise<boolean> {
    const history = this.of(context)
    const operation = history.invoke(request)
    history.end(operation, await this.#on(node).in(context).perform(request, CALL_DEADLINE_MS))
    return operation.outcome.kind === 'ok'
  }

  #on(node: string): EventCalls {
    const calls = this.#calls.get(node) ?? new EventCalls(this.cluster.nodes.server(node).address)
    this.#calls.set(node, calls)
    return calls
  }
}

/** Numbers the events of each aggregate consecutively, as the checker expects. A DCB context reports their positions instead. */
function renumbered(log: readonly LoggedValue[]): LoggedValue[] {
  const counts = new Map<number, number>()
  return log.map(logged => {
    const sequence = counts.get(logged.aggregate) ?? 0
    counts.set(logged.aggregate, sequence + 1)
    return { ...logged, sequence }
  })
}
