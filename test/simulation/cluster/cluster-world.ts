import { ADMIN_CONTEXT } from '../../../src/cluster/index.js'
import { type Logger, type LogMethod, reasonOf } from '../../../src/kernel/index.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import { SimulatedNetwork } from '../world/network.js'
import { between, randomFor } from '../world/randoms.js'
import { TraceHash } from '../world/trace-hash.js'
import { InvariantViolation } from '../world/violation.js'
import { VirtualClock } from '../world/virtual-clock.js'
import { type ClusterConfig, STEP_MS } from './cluster-config.js'
import type { Connection } from './machines/connection.js'
import { Machine } from './machines/machine.js'
import type { Server } from './machines/server.js'
import { DurabilityOracle } from './oracle/durability-oracle.js'
import { Ledger } from './oracle/ledger.js'
import { MetadataOracle } from './oracle/metadata-oracle.js'
import { StampOracle } from './plugins/stamp-oracle.js'
import type { Trigger } from './triggers.js'

const NAMES = ['a', 'b', 'c', 'd', 'e']
const EPOCH_MS = 1_800_000_000_000
const REQUEST_TIMEOUT_MS = 75_000
const BUGS = ['TypeError', 'RangeError', 'ReferenceError', 'AssertionError']

/** The result of a request. If it has neither `value` nor `error`, the process stopped before it responded. */
export type RequestResult<T> =
  { readonly isOk: true; readonly value: T } | { readonly isOk: false; readonly error?: unknown }

/** The two ends of a state transfer. */
export interface Transfer {
  readonly from: Machine
  readonly to: Machine
}

/** The machines, the network between them, the true time, and the oracles that watch them. */
export class ClusterWorld {
  readonly clock = new VirtualClock()
  readonly hash = new TraceHash()
  readonly random: SeededRandom
  readonly network: SimulatedNetwork
  readonly connections = new Set<Connection>()
  readonly ledger = new Ledger(this)
  readonly durability = new DurabilityOracle(this)
  readonly metadata = new MetadataOracle()
  readonly stamps = new StampOracle()
  readonly machines: readonly Machine[]
  readonly counts = {
    elections: 0,
    confChanges: 0,
    snapshots: 0,
    crashes: 0,
    messages: 0,
    reads: 0,
    appends: 0,
    losses: 0,
    watchedContexts: 0
  }
  /** Whether background faults are currently suspended. */
  isCalm = false
  /** Whether a quorum was rolled back, so that two histories have acknowledged events. Clients and convergence are then not checked. */
  isForked = false
  isOver = false
  /** During the liveness phase, the only machines that clients can reach. */
  core: ReadonlySet<Machine> | undefined
  /** The ids of the events in which a bit has flipped on some disk. */
  readonly flipped = new Set<number>()
  failure: unknown
  /** The pending requests, keyed by the function that completes each of them without a response. */
  readonly #requests = new Map<() => void, { server: Server; sinceMs: number }>()
  readonly #transferListeners = new Set<(transfer?: Transfer) => void>()
  #ids = 0

  /** `print` receives the trace of the run, including the logs of the nodes. */
  constructor(
    readonly config: ClusterConfig,
    private readonly print?: (line: string) => void
  ) {
    this.random = randomFor(config.seed, 'machines')
    const random = randomFor(config.seed, 'network')
    this.network = new SimulatedNetwork({
      clock: this.clock,
      random,
      delayMin: 1,
      delayMax: this.has('delay') ? 300 : 3,
      dropShare: this.has('drop') ? random.next() * 0.05 : 0,
      duplicateShare: this.has('duplicate') ? random.next() * 0.2 : 0
    })
    this.machines = NAMES.map((name, i) => new Machine(i + 1, name, this))
    this.#sweep()
  }

  /** The true time, in milliseconds since the epoch. */
  get wallMs(): number {
    return EPOCH_MS + this.clock.now
  }

  /** The servers that are accepting requests. */
  get servers(): Server[] {
    return this.machines.flatMap(({ serving }) => serving ?? [])
  }

  get reachableServers(): Server[] {
    return this.servers.filter(({ machine }) => this.core?.has(machine) ?? true)
  }

  /** The serving node with the newest metadata. */
  get mostUpToDate(): Server | undefined {
    const members = this.servers.filter(
      ({ metadata }) => metadata.initialised && this.ledger.isOwnCluster(metadata)
    )
    return members.sort((a, b) => b.cluster.admin.appliedIndex - a.cluster.admin.appliedIndex)[0]
  }

  has(trigger: Trigger): boolean {
    return this.config.triggers.has(trigger)
  }

  machine(name: string): Machine {
    return this.machines[NAMES.indexOf(name)]!
  }

  /** Returns a server that believes it is the leader of the context. */
  leaderOf(context: string): Server | undefined {
    return this.servers.find(({ metadata, consensus }) => {
      const record = context === ADMIN_CONTEXT ? metadata.admin : metadata.find(context)
      return record !== undefined && consensus.status(record.group)?.role === 'leader'
    })
  }

  randomId(): string {
    return `id-${this.#ids++}`
  }

  networkLatencyMs(): number {
    const isSlow = this.has('delay') && !this.isCalm && this.random.chance(0.05)
    return between(this.random, 1, isSlow ? 200 : 3)
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise(resolve => this.clock.after(durationMs, resolve))
  }

  /** Waits for a condition, and fails the run with a liveness violation if it does not hold in time. */
  async until(condition: () => boolean, timeoutMs: number, problem: () => string): Promise<void> {
    for (const endMs = this.clock.now + timeoutMs; !condition(); await this.sleep(STEP_MS))
      if (this.clock.now >= endMs) throw new InvariantViolation('liveness', problem())
  }

  /** Resolves when the next state transfer reaches its receiver, or with undefined after the timeout. */
  nextTransfer(timeoutMs: number): Promise<Transfer | undefined> {
    return new Promise(resolve => {
      const listener = (transfer?: Transfer) => {
        this.#transferListeners.delete(listener)
        resolve(transfer)
      }
      this.#transferListeners.add(listener)
      this.clock.after(timeoutMs, listener)
    })
  }

  transferStarted(transfer: Transfer): void {
    for (const listener of this.#transferListeners) listener(transfer)
  }

  /** Sends a request to a server by running `task` in its process. Never rejects. */
  request<T>(server: Server, task: () => Promise<T>): Promise<RequestResult<T>> {
    return new Promise(resolve => {
      const respond = (result: RequestResult<T> = { isOk: false }) => {
        if (this.#requests.delete(respond)) this.clock.after(1, () => resolve(result))
      }
      this.#requests.set(respond, { server, sinceMs: this.clock.now })
      server.process.later(1, async () => {
        if (!server.isServing) return respond()
        try {
          respond({ isOk: true, value: await task() })
        } catch (error) {
          if (error instanceof InvariantViolation || BUGS.includes((error as Error).name)) this.fail(error)
          if (this.core !== undefined) this.note(`${server.name} fails a request: ${reasonOf(error)}`)
          respond({ isOk: false, error })
        }
      })
    })
  }

  /** Runs a client, the operator or a fault in the background. */
  spawn(actor: Promise<unknown>): void {
    actor.catch((error: unknown) => this.fail(error))
  }

  /** Runs a check from within production code. A violation fails the run, but is not thrown into the calling code. */
  guard(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.fail(error)
    }
  }

  fail(error: unknown): void {
    this.failure ??= error
  }

  /** Adds a line to the trace. */
  note(text: string): void {
    for (let i = 0; i < text.length; i++) this.hash.add(text.charCodeAt(i))
    this.print?.(`${(this.clock.now / 1000).toFixed(3).padStart(8)} ${text}`)
  }

  loggerOf(node: string): Logger {
    const method =
      (level: string): LogMethod =>
      (fields: object | string, message?: string) => {
        const error = Object.values(fields).find(value => BUGS.includes(value?.name))
        if (error !== undefined)
          this.fail(new InvariantViolation('no unexpected error', `${node}: ${message}: ${error.stack}`))
        const details = () =>
          JSON.stringify(fields, (_, value) => (value instanceof Error ? value.message : value))
        this.print?.(
          `${(this.clock.now / 1000).toFixed(3).padStart(8)}     ${node} ${level}: ${message ?? ''} ${details()}`
        )
      }
    const logger: Logger = {
      trace: () => {},
      debug: (_: object | string, message?: string) => {
        if (message === 'became leader') this.counts.elections++
      },
      info: method('info'),
      warn: method('warn'),
      error: method('error'),
      child: () => logger
    }
    return logger
  }

  #sweep(): void {
    this.clock.after(2 * STEP_MS, () => this.#sweep())
    for (const connection of this.connections) connection.closeIfSilent()
    for (const [abandon, request] of this.#requests) {
      if (request.server.process.isPaused) request.sinceMs += 2 * STEP_MS
      const { server, sinceMs } = request
      const isGone = server.process.hasEnded || server.machine.server !== server
      if (isGone) abandon()
      else if (this.clock.now - sinceMs > REQUEST_TIMEOUT_MS)
        this.fail(
          new InvariantViolation(
            'liveness',
            `${server.name} has not responded to a request sent at ${sinceMs} ms`
          )
        )
    }
  }
}
