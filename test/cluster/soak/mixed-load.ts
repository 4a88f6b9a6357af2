import { type Client, connect, MyelinError } from '../../../src/client/entry.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { until } from '../../support/until.js'
import type { ContextHistories } from '../processes/context-histories.js'
import { type ManyContexts, NODES } from '../processes/many-contexts.js'
import { ClientPauses } from './client-pauses.js'
import { ContextLoad } from './context-load.js'
import { KINDS, type Kind, type LoadStats, percentilesOf } from './evaluation.js'

const DEADLINE_MS = 30_000
const IN_FLIGHT_MAX = 2000
const BURST_MAX = 2

type Operation = readonly [
  Kind,
  weight: number,
  run: (load: ContextLoad, signal: AbortSignal) => Promise<void>
]

/** Each kind has at least a fifth of the operations, because a p99 of few samples is mostly noise. */
const OPERATIONS: readonly Operation[] = [
  ['append', 7, (load, signal) => load.append(signal)],
  ['read', 4, (load, signal) => load.readEntity(signal)],
  ['read', 1, (load, signal) => load.readHead(signal)],
  ['replay', 4, (load, signal) => load.replay(signal)],
  ['message', 2, (load, signal) => load.send('command', signal)],
  ['message', 2, (load, signal) => load.send('query', signal)]
]
const WEIGHTED = OPERATIONS.flatMap(operation => new Array<Operation>(operation[1]).fill(operation))

/** Starts operations at a fixed rate, however long they take, and on each of `loads` in turn. Returns a function that stops. */
export function runAtRate(operationsPerSecond: number, loads: readonly MixedLoad[]): () => void {
  const startMs = performance.now()
  let started = 0
  let turn = 0
  const timer = setInterval(() => {
    const due = ((performance.now() - startMs) / 1000) * operationsPerSecond
    // Catching up after a pause of this process would send a burst.
    started = Math.max(started, due - BURST_MAX)
    for (; started < due; started++) void loads[turn++ % loads.length]!.runOne()
  }, 1000 / operationsPerSecond)
  return () => clearInterval(timer)
}

/** Runs random operations on random contexts of one cluster, and measures their latency. */
export class MixedLoad {
  /** By kind of operation and error code, how often it has occurred, and its latest message. */
  readonly errors = new Map<string, { readonly count: number; readonly message: string }>()
  readonly #random: SeededRandom
  readonly #clients: Client[] = []
  readonly #loads: ContextLoad[] = []
  readonly #streams = new AbortController()
  readonly #pauses = new ClientPauses()
  #samples: { readonly kind: Kind; readonly startMs: number; readonly latencyMs: number }[] = []
  #failed = 0
  #inFlight = 0
  /** The first wrong response, or other error that a kill does not explain. */
  #fatal: unknown

  constructor(
    private readonly cluster: ManyContexts,
    private readonly histories: ContextHistories,
    seed: number
  ) {
    this.#random = new SeededRandom(seed)
  }

  /**
   * Connects two clients per context, and creates the first entities. The clients prefer different nodes, so commands and queries cross
   * the cluster.
   */
  async prepare(): Promise<void> {
    for (const [i, context] of this.cluster.names.entries()) {
      const load = new ContextLoad({
        isDcb: this.cluster.isDcb(context),
        caller: await this.#connect(context, i),
        handler: await this.#connect(context, i + 1),
        history: this.histories.of(context),
        random: this.#random
      })
      await load.registerHandlers()
      load.follow(this.#streams.signal).catch(error => (this.#fatal ??= error))
      this.#loads.push(load)
    }
    await Promise.all(this.#loads.map(load => load.populate(DEADLINE_MS)))
  }

  /** Returns the measurements since the previous call. Throws if a response was wrong. */
  takeMeasurements(): LoadStats {
    if (this.#fatal !== undefined) throw this.#fatal
    const samples = this.#samples
    const failed = this.#failed
    this.#samples = []
    this.#failed = 0
    const undisturbed = this.#pauses.exclude(samples)
    const latenciesOf = (kind: Kind) => undisturbed.flatMap(one => (one.kind === kind ? one.latencyMs : []))
    const latencyMs = Object.fromEntries(
      KINDS.map(kind => [kind, percentilesOf(latenciesOf(kind))])
    ) as LoadStats['latencyMs']
    return { succeeded: samples.length, failed, latencyMs }
  }

  /** Waits for the operations in flight, and until the live streams have delivered every event. Throws if a response was wrong. */
  async finish(): Promise<void> {
    await until('all operations have ended', () => this.#inFlight === 0)
    for (const load of this.#loads) await until('a live stream has caught up', () => load.hasStreamedAll())
    this.#streams.abort()
    await Promise.all(this.#clients.map(client => client.close()))
    if (this.#fatal !== undefined) throw this.#fatal
  }

  /** Runs one operation, and records its latency or its error. Never rejects. */
  async runOne(): Promise<void> {
    const [kind, , run] = WEIGHTED[this.#random.below(WEIGHTED.length)]!
    const load = this.#loads[this.#random.below(this.#loads.length)]!
    if (this.#inFlight >= IN_FLIGHT_MAX) return this.#countFailure('not started')
    const deadline = new AbortController()
    const timer = setTimeout(() => deadline.abort(), DEADLINE_MS)
    const startMs = performance.now()
    this.#inFlight++
    try {
      await run(load, deadline.signal)
      this.#samples.push({ kind, startMs, latencyMs: performance.now() - startMs })
    } catch (error) {
      if (error instanceof MyelinError) this.#countFailure(`${kind} ${error.code}`, error.message)
      else if (error === deadline.signal.reason) this.#countFailure(`${kind} timeout`)
      else this.#fatal ??= error
    } finally {
      clearTimeout(timer)
      this.#inFlight--
    }
  }

  async #connect(context: string, index: number): Promise<Client> {
    const servers = NODES.map(node => this.cluster.nodes.server(node).address)
    const tags = { node: NODES[index % NODES.length]! }
    const clientId = `${tags.node}/${context}`
    const client = await connect({
      servers,
      context,
      clientId,
      tags,
      connectTimeoutMs: DEADLINE_MS,
      onError() {}
    })
    this.#clients.push(client)
    return client
  }

  #countFailure(reason: string, message = ''): void {
    this.#failed++
    this.errors.set(reason, { count: (this.errors.get(reason)?.count ?? 0) + 1, message })
  }
}
