import { setTimeout as delay } from 'node:timers/promises'
import type { Client, NewEvent } from '../../../src/client/entry.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import { EventCalls } from './event-calls.js'
import { type Append, type History, isAppend, type Outcome, type Request } from './history.js'
import type { RaftProcess } from './raft-process.js'
import { type Perform, Workload } from './workload.js'

const CALL_DEADLINE_MS = 4000
const STREAM_EVENTS = 200
/** A client changes its node after each error, and after this many calls on average. */
const CALLS_PER_NODE = 50
const LONE_READ_INTERVAL_MS = 2000
/** How long the other clients wait for a lone read. Calls to a frozen node would otherwise stop them when a fault is most revealing. */
const LONE_READ_WAIT_MS = 250

type Target = Pick<RaftProcess, 'name' | 'grpcAddress' | 'entry' | 'isOpen'>

export interface HistoryClientsOptions {
  readonly processes: { readonly nodes: readonly Target[]; readonly core: readonly Target[] }
  /** Defaults to `default`. */
  readonly context?: string
  readonly isDcb?: boolean
  readonly history: History
  readonly random: SeededRandom
  /** Pause between consecutive operations of one client. */
  readonly pauseMs: number
}

/** Clients that append to one context, read and stream it while faults are injected, and record each response in a history. */
export class HistoryClients {
  readonly context: string
  readonly #workload: Workload
  readonly #calls = new Map<string, { readonly address: string; readonly calls: EventCalls }>()
  readonly #inFlight = new Set<Promise<unknown>>()
  /** New calls wait for this. */
  #loneRead: Promise<unknown> = Promise.resolve()
  /** The highest length that a read has returned. */
  #length = 0
  #isOver = false
  #working: Promise<unknown> = Promise.resolve()
  /** When an append was last acknowledged, according to `performance.now()`. */
  lastOkMs = 0
  /** The longest time between two acknowledged appends. */
  longestGapMs = 0

  constructor(private readonly options: HistoryClientsOptions) {
    this.context = options.context ?? 'default'
    this.#workload = new Workload(options.random, options.isDcb ?? false)
  }

  start(): void {
    this.lastOkMs = performance.now()
    // Client 0 is for the calls that are not part of the workload.
    const steps = this.#workload.clients.map((step, i) => {
      const perform = this.#client(i + 1)
      return () => step(perform)
    })
    this.#working = Promise.all(
      [...steps, () => this.#stream(), () => this.#readAlone()].map(async step => {
        while (!this.#isOver) await step()
      })
    )
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#working
    await Promise.all(this.#inFlight)
    for (const { calls } of this.#calls.values()) calls.close()
  }

  /** Appends once through a node. Returns whether that was acknowledged. */
  async appendOn(node: Target, payloadBytes = 100): Promise<boolean> {
    return (
      (await this.#perform(0, node, { ...this.#workload.independentAppend(), payloadBytes })).kind === 'ok'
    )
  }

  /** Appends through a client that finds its own node, until that succeeds. Returns an event's id, or undefined after the signal. */
  async appendThrough(client: Client, signal: AbortSignal): Promise<string | undefined> {
    const { history, pauseMs } = this.options
    while (!signal.aborted) {
      const request = this.#workload.independentAppend()
      const operation = history.invoke(request)
      const appended = await client.events.append(eventsOf(request), { signal }).catch(() => undefined)
      history.end(operation, { kind: appended === undefined ? 'unknown' : 'ok' })
      if (appended !== undefined) return String(request.values[0])
      await delay(pauseMs)
    }
    return undefined
  }

  /** Returns a client. It reads only through the core nodes, which are primaries; an isolated backup may return stale data. */
  #client(id: number): Perform {
    const { processes, random, pauseMs } = this.options
    const nodes: { append?: Target | undefined; read?: Target | undefined } = {}
    return async request => {
      const use = isAppend(request) ? 'append' : 'read'
      nodes[use] ??= this.#anyNode(use === 'append' ? processes.nodes : processes.core)
      await this.#loneRead
      const outcome = await this.#perform(id, nodes[use], request)
      const isAnswered = outcome.kind === 'ok' || 'reason' in outcome
      if (!isAnswered || random.below(CALLS_PER_NODE) === 0) nodes[use] = undefined
      // The clients would otherwise keep the order in which they were released after a lone read.
      await delay(random.below(2 * pauseMs))
      return outcome
    }
  }

  async #perform(client: number, node: Target, request: Request): Promise<Outcome> {
    const { history } = this.options
    const calls = this.#callsOf(node)
    if (calls === undefined) return { kind: 'fail' }
    const operation = history.invoke(request, client, node.name)
    const call = calls.perform(request, CALL_DEADLINE_MS)
    this.#inFlight.add(call)
    const outcome = await call
    history.end(operation, outcome)
    this.#inFlight.delete(call)
    if (outcome.kind !== 'ok') return outcome
    this.#length = Math.max(this.#length, outcome.length ?? 0)
    if (isAppend(request) && outcome.isRepeat !== true) this.#acknowledged()
    return outcome
  }

  #acknowledged(): void {
    const nowMs = performance.now()
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.lastOkMs)
    this.lastOkMs = nowMs
  }

  /** Tries to read the last token while no other call is in flight. A long history can be split at such a read (`porcupine/windows.go`). */
  async #readAlone(): Promise<void> {
    const read = Promise.all(this.#inFlight).then(() =>
      this.#perform(0, this.#anyNode(this.options.processes.core), { kind: 'read' })
    )
    this.#loneRead = Promise.race([read, delay(LONE_READ_WAIT_MS)])
    await read
    for (const endMs = performance.now() + LONE_READ_INTERVAL_MS; performance.now() < endMs && !this.#isOver;)
      await delay(50)
  }

  async #stream(): Promise<void> {
    const { processes, history, random, pauseMs } = this.options
    const from = random.below(this.#length + 1)
    const got = await this.#callsOf(this.#anyNode(processes.nodes))
      ?.stream(from, STREAM_EVENTS, 500)
      .catch(() => [])
    if (got !== undefined && got.length > 0) history.streamed({ from, values: got.map(({ value }) => value) })
    await delay(pauseMs)
  }

  #anyNode(nodes: readonly Target[]): Target {
    return nodes[this.options.random.below(nodes.length)]!
  }

  /** Returns the client for a node, or undefined if the node is down. A restarted node listens on a new port and needs a new client. */
  #callsOf(node: Target): EventCalls | undefined {
    if (!node.isOpen) return undefined
    const known = this.#calls.get(node.name)
    const address = node.grpcAddress
    if (known?.address === address) return known.calls
    known?.calls.close()
    const calls = new EventCalls(address, node.entry).in(this.context)
    this.#calls.set(node.name, { address, calls })
    return calls
  }
}

function eventsOf(request: Append): NewEvent[] {
  return request.values.map((value, i) => ({
    id: String(value),
    type: 'Written',
    ...(request.kind === 'append'
      ? { aggregate: { type: 'Register', id: String(request.aggregate), sequence: request.expected! + i } }
      : { tags: Object.fromEntries(request.tags.map(tag => tag.split('='))) })
  }))
}
