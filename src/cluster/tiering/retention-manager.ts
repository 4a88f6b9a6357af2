import { dcbFeature } from '../../eventstore/index.js'
import { reasonOf, type Timer } from '../../kernel/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { enablesDeletion, retentionPolicy } from '../metadata/context-properties.js'
import { scheduleContextScan } from '../metadata/context-scan.js'
import type { ContextFailure, RetentionReport } from '../rpc/protocol.js'
import { ClusterClock } from './cluster-clock.js'
import { stabilityWindowMs } from './deletion-plan.js'
import { DeletionRound, DeletionSuspendedError } from './deletion-round.js'
import { InterruptedHolds } from './interrupted-holds.js'
import { LastCopyGuard } from './last-copy-guard.js'
import { RemoteSegmentReader } from './remote-segment-reader.js'
import { replicaMethods } from './replica-rpc.js'
import { ReplicaView } from './replica-view.js'
import { RetentionRound } from './retention-round.js'

/** The retention status of one context on this node. */
export interface RetentionStatus {
  readonly context: string
  /** The token of the oldest event that has not been deleted. */
  readonly firstToken: number
  /** The number of segments that this node reads from other members. */
  readonly offloadedSegments: number
  readonly offloadedBytes: number
  readonly problem: string | undefined
}

interface Progress {
  /** Monotonic time at which the next round is due. Infinity while a round is running. */
  dueMs: number
  /** The number of consecutive failed rounds. */
  failures: number
  problem?: string | undefined
  /** Why deletion by age is suspended. */
  suspension?: string | undefined
  /** The retention time used for deletion, and the monotonic time at which this node first observed it. */
  deletion?: { readonly retentionMs: number; readonly sinceMs: number } | undefined
  /**
   * Set while a round is running or has left work undone. `outcome` is the last result of `outcomeOf`, and `sinceMs` the monotonic time at
   * which that changed. The replica is reported once it has not changed for `limitMs`.
   */
  backlog?: { outcome: string; sinceMs: number; readonly limitMs: number } | undefined
}

const POLL_MS = 1000
const ROUNDS_MAX = 4
const RETRY_MS_MAX = 10_000
/** Occasional failures are normal, for example when a SECONDARY lags briefly or the leader changes. */
const FAILURES_TO_REPORT = 3
/**
 * A replica is reported if events are due to be deleted or offloaded, and none have been for twice `stabilityWindowMs`. That window can be
 * very short, so this is the minimum.
 */
const BACKLOG_MS_MIN = 2 * 60_000

/** Runs tiered storage and deletion by age for all contexts on this node. Also lets their stores read from replicas on other nodes. */
export class RetentionManager {
  readonly reads: RemoteSegmentReader
  readonly guard: LastCopyGuard
  readonly methods: readonly GrpcMethod[]
  readonly #clusterClock: ClusterClock
  readonly #holds: InterruptedHolds
  /** The progress of each context, by store. */
  readonly #progress = new WeakMap<object, Progress>()
  readonly #timer: Timer
  #waiting: ReplicaView[] = []
  #workers = 0

  constructor(private readonly options: ClusterDeps) {
    this.reads = new RemoteSegmentReader(options)
    this.guard = new LastCopyGuard(options)
    this.#clusterClock = new ClusterClock(options)
    this.#holds = new InterruptedHolds(options)
    this.methods = [...replicaMethods(options), this.#clusterClock.method]
    this.#timer = scheduleContextScan(
      options.clock,
      POLL_MS,
      () => options.metadata().contexts.length,
      () => this.#poll()
    )
  }

  /** The contexts whose rounds keep failing or have no effect. A suspension of deletion by age has its own finding, and is not listed. */
  get failures(): ContextFailure[] {
    return this.#replicas().flatMap(replica => {
      const { problem, suspension } = this.#progressOf(replica)
      // A new SECONDARY cannot confirm segments until it has caught up. A stalled catch-up is reported as a stuck membership change.
      const awaitsMember =
        replica.desiredRole === 'PRIMARY' && replica.record.settled < replica.desired.revision
      const reason = problem ?? this.#overdue(replica)
      if (reason === undefined || suspension !== undefined || awaitsMember) return []
      return [{ context: replica.record.name, work: 'retention', reason, remedy: 'Fix the cause' }]
    })
  }

  stop(): void {
    this.#timer.cancel()
    this.#waiting = []
  }

  /** Returns the status of the contexts that have ever sealed a segment, or are configured to delete expired events. */
  status(): RetentionStatus[] {
    return this.#replicas().map(replica => {
      const { firstToken, retention: old } = replica.state.segments
      const { offloaded } = old
      return {
        context: replica.record.name,
        firstToken,
        offloadedSegments: offloaded.length,
        offloadedBytes: offloaded.reduce((sum, { fileLength }) => sum + fileLength, 0),
        problem:
          this.#progressOf(replica).problem ??
          this.#overdue(replica) ??
          (offloaded.length > 0 ? this.#missingSecondaries(replica) : undefined)
      }
    })
  }

  /** Returns the retention state to send to peers, by group. Groups with nothing to report are omitted. */
  reports(): Map<number, RetentionReport> {
    const reports = new Map<number, RetentionReport>()
    for (const replica of this.#replicas()) {
      const { hasOffloaded: hasDropped, offloaded } = replica.state.segments.retention
      const { suspension } = this.#progressOf(replica)
      if (hasDropped || suspension !== undefined)
        reports.set(replica.record.group, {
          ...(hasDropped && { hasDropped, droppedBefore: offloaded.at(-1)!.nextToken }),
          ...(hasDropped &&
            replica.store.feature(dcbFeature).needsOffloadedEvents && { appendsNeedOldEvents: true }),
          deletionSuspended: suspension
        })
    }
    return reports
  }

  /** Describes deletion or offloading that has made no progress for too long. It looks only at the files, so it also detects a hung round. */
  #overdue(replica: ReplicaView): string | undefined {
    const { backlog } = this.#progressOf(replica)
    if (backlog === undefined) return undefined
    const nowMs = this.options.clock.monotonicMs()
    const outcome = outcomeOf(replica)
    if (outcome !== backlog.outcome) Object.assign(backlog, { outcome, sinceMs: nowMs })
    if (nowMs - backlog.sinceMs < backlog.limitMs) return undefined
    const cause = replica.state.segments.retention.isHeld
      ? ', because a backup or a state transfer is holding their files'
      : ''
    return `Old events have not been deleted or offloaded for over ${Math.floor(backlog.limitMs / 60_000)} minutes${cause}`
  }

  #missingSecondaries({ secondaries, desiredRole }: ReplicaView): string | undefined {
    if (desiredRole !== 'PRIMARY' || secondaries.length === 0) return undefined
    if (secondaries.some(({ node }) => this.options.connected().includes(node))) return undefined
    return `No SECONDARY is connected, so reads of offloaded events may fail. Start ${secondaries.map(({ node }) => node).join(' or ')}`
  }

  #replicas(): ReplicaView[] {
    const { metadata, eventStore } = this.options
    return metadata()
      .contexts.filter(
        record =>
          (eventStore.find(record)?.state.segments.activeSegment ?? 0) > 0 || enablesDeletion(record.metaData)
      )
      .flatMap(record => ReplicaView.of(this.options, record) ?? [])
  }

  #poll(): void {
    if (this.#waiting.length > 0) return
    const nowMs = this.options.clock.monotonicMs()
    this.#waiting = this.#replicas().filter(replica => this.#progressOf(replica).dueMs <= nowMs)
    while (this.#workers < ROUNDS_MAX && this.#waiting.length > 0) void this.#work()
  }

  async #work(): Promise<void> {
    this.#workers++
    while (this.#waiting.length > 0) await this.#run(this.#waiting.pop()!)
    this.#workers--
  }

  async #run(replica: ReplicaView): Promise<void> {
    const { clock, retentionMs = Number.POSITIVE_INFINITY } = this.options
    const progress = this.#progressOf(replica)
    progress.dueMs = Number.POSITIVE_INFINITY
    const policy = retentionPolicy(replica.record.metaData, replica.secondaries.length > 0, retentionMs)
    const nowMs = clock.monotonicMs()
    if (!policy.deletes) progress.deletion = undefined
    else if (progress.deletion?.retentionMs !== policy.retentionMs)
      progress.deletion = { retentionMs: policy.retentionMs, sinceMs: nowMs }
    const policyAgeMs = nowMs - (progress.deletion?.sinceMs ?? nowMs)
    const limitMs = Math.max(BACKLOG_MS_MIN, 2 * stabilityWindowMs(policy.retentionMs))
    progress.backlog = { outcome: outcomeOf(replica), sinceMs: nowMs, ...progress.backlog, limitMs }
    // The two rounds fail independently, so files are still removed and fetched while deletion is suspended.
    const errors: unknown[] = []
    const failed = (error: unknown) => void errors.push(error)
    const { deletion } = progress
    const interruption =
      deletion && (await this.#holds.observe(stabilityWindowMs(deletion.retentionMs), deletion.sinceMs))
    const deleting = new DeletionRound(this.options, {
      replica,
      policy,
      policyAgeMs,
      interruption,
      clusterClock: this.#clusterClock
    })
    await deleting.run().catch(failed)
    const tiering = new RetentionRound(this.options, replica)
    await tiering.run(policy).catch(failed)
    if (!deleting.isBehind && !tiering.isBehind) progress.backlog = undefined
    progress.failures = errors.length === 0 ? 0 : progress.failures + 1
    if (progress.failures === 0 || progress.failures >= FAILURES_TO_REPORT) this.#report(replica, errors[0])
    progress.dueMs = clock.monotonicMs() + Math.min((progress.failures - 1) * POLL_MS, RETRY_MS_MAX)
  }

  /** Records and logs a change in a context's retention problem. `error` is undefined if the round succeeded. */
  #report(replica: ReplicaView, error: unknown): void {
    const { log } = this.options
    const progress = this.#progressOf(replica)
    const problem = error === undefined ? undefined : reasonOf(error)
    if (problem === progress.problem) return
    const context = replica.record.name
    const suspension = error instanceof DeletionSuspendedError ? error.reason : undefined
    if (suspension !== undefined) log.warn({ context, reason: suspension }, 'deletion by age is suspended')
    else if (progress.suspension !== undefined) log.info({ context }, 'deletion by age has resumed')
    if (suspension === undefined && problem !== undefined)
      log.warn({ context, reason: problem }, 'retention is blocked; retrying')
    progress.problem = problem
    progress.suspension = suspension
  }

  #progressOf({ store }: ReplicaView): Progress {
    if (!this.#progress.has(store))
      this.#progress.set(store, { dueMs: Number.NEGATIVE_INFINITY, failures: 0 })
    return this.#progress.get(store)!
  }
}

/** Returns a text that changes whenever retention frees or fetches a file. Deleted events count only if none are waiting for removal. */
function outcomeOf({ state: { segments } }: ReplicaView): string {
  const { hasDeleted, offloaded } = segments.retention
  return `${hasDeleted ? segments.summaries()[0]?.segment : `from ${segments.firstToken}`} ${offloaded.length}`
}
