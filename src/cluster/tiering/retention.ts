import { reasonOf, type Timer } from '../../kernel/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { pollContexts } from '../metadata/poll-contexts.js'
import type { FailingChange } from '../rpc/protocol.js'
import { LeaveGuard } from './leave-guard.js'
import { LocalReplica } from './local-replica.js'
import { RemoteReads } from './remote-reads.js'
import { ReplicaCalls, replicaMethods } from './replica-calls.js'
import type { RetentionOptions } from './retention-options.js'
import { RetentionRound } from './retention-round.js'

/** Retention of one context on this node. */
export interface RetentionStatus {
  readonly context: string
  /** Earlier events are deleted. */
  readonly firstToken: number
  /** Segments that this node reads from other members. */
  readonly droppedSegments: number
  readonly droppedBytes: number
  readonly problem: string | undefined
}

interface Progress {
  /** Monotonic. Infinite while a round is running. */
  dueMs: number
  /** Rounds that have failed in a row. */
  failures: number
  problem?: string | undefined
}

const POLL_MS = 1000
const ROUNDS_MAX = 4
const RETRY_MS_MAX = 10_000
/** Single failures are normal: a SECONDARY is a moment behind, or the leader changes. */
const FAILURES_TO_REPORT = 3

/** Retention on one node: runs the rounds of its contexts, and connects their stores with the copies on other nodes. */
export class Retention {
  readonly reads: RemoteReads
  readonly guard: LeaveGuard
  readonly methods: readonly GrpcMethod[]
  readonly #calls: ReplicaCalls
  /** By store. */
  readonly #progress = new WeakMap<object, Progress>()
  readonly #timer: Timer
  #waiting: LocalReplica[] = []
  #workers = 0

  constructor(private readonly options: RetentionOptions) {
    this.#calls = new ReplicaCalls(options)
    this.reads = new RemoteReads(options, this.#calls)
    this.guard = new LeaveGuard(options, this.#calls)
    this.methods = replicaMethods(options)
    options.eventStore.readDropped = (context, read) => this.reads.read(context, read)
    options.eventStore.findCopies = (context, segment) => this.reads.findCopies(context, segment)
    this.#timer = pollContexts(
      options.clock,
      POLL_MS,
      () => options.metadata().contexts.length,
      () => this.#poll()
    )
  }

  /** The contexts whose rounds keep failing. */
  get failures(): FailingChange[] {
    return this.#copies().flatMap(copy => {
      const { problem } = this.#progressOf(copy)
      // A new SECONDARY confirms nothing before it has its copy. If that does not advance, the change of members is reported.
      const awaitsMember = copy.wantedRole === 'PRIMARY' && copy.record.settled < copy.wanted.revision
      if (problem === undefined || awaitsMember) return []
      return [{ context: copy.record.name, work: 'retention', reason: problem, remedy: 'Remove the cause' }]
    })
  }

  stop(): void {
    this.#timer.cancel()
    this.#waiting = []
  }

  /** The contexts that have, or had, a full segment. */
  status(): RetentionStatus[] {
    return this.#copies().map(copy => {
      const { firstToken, old } = copy.state.segments
      const { dropped } = old
      return {
        context: copy.record.name,
        firstToken,
        droppedSegments: dropped.length,
        droppedBytes: dropped.reduce((sum, { fileLength }) => sum + fileLength, 0),
        problem:
          this.#progressOf(copy).problem ?? (dropped.length > 0 ? this.#missingSecondaries(copy) : undefined)
      }
    })
  }

  /** The groups of which this node has dropped old events. */
  withDropped(): Set<number> {
    const copies = this.#copies().filter(({ state }) => state.segments.old.hasDropped)
    return new Set(copies.map(({ record }) => record.group))
  }

  #missingSecondaries({ secondaries, wantedRole }: LocalReplica): string | undefined {
    if (wantedRole !== 'PRIMARY' || secondaries.length === 0) return undefined
    if (secondaries.some(({ node }) => this.options.connected().includes(node))) return undefined
    return `No SECONDARY is connected, so reads of old events may fail: start ${secondaries.map(({ node }) => node).join(' or ')}`
  }

  #copies(): LocalReplica[] {
    const { metadata, eventStore } = this.options
    return metadata()
      .contexts.filter(record => (eventStore.find(record)?.state.segments.activeSegment ?? 0) > 0)
      .flatMap(record => LocalReplica.of(this.options, record) ?? [])
  }

  #poll(): void {
    if (this.#waiting.length > 0) return
    const nowMs = this.options.clock.monotonicMs()
    this.#waiting = this.#copies().filter(copy => this.#progressOf(copy).dueMs <= nowMs)
    while (this.#workers < ROUNDS_MAX && this.#waiting.length > 0) void this.#work()
  }

  async #work(): Promise<void> {
    this.#workers++
    while (this.#waiting.length > 0) await this.#run(this.#waiting.pop()!)
    this.#workers--
  }

  async #run(copy: LocalReplica): Promise<void> {
    const { clock, log } = this.options
    const progress = this.#progressOf(copy)
    progress.dueMs = Number.POSITIVE_INFINITY
    try {
      await new RetentionRound(this.options, this.#calls, copy).run()
      progress.failures = 0
      progress.problem = undefined
    } catch (error) {
      if (++progress.failures >= FAILURES_TO_REPORT && progress.problem !== reasonOf(error)) {
        progress.problem = reasonOf(error)
        log.warn({ context: copy.record.name, reason: progress.problem }, 'retention waits, and tries again')
      }
    }
    progress.dueMs = clock.monotonicMs() + Math.min((progress.failures - 1) * POLL_MS, RETRY_MS_MAX)
  }

  #progressOf({ store }: LocalReplica): Progress {
    if (!this.#progress.has(store))
      this.#progress.set(store, { dueMs: Number.NEGATIVE_INFINITY, failures: 0 })
    return this.#progress.get(store)!
  }
}
