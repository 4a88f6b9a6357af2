import { DelayedTask, Mutex, reasonOf } from '../../../kernel/index.js'
import { StorageCorruptionError } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import type { RepairSources } from '../../core/ports.js'
import { formatRanges } from '../../core/token-ranges.js'
import type { RepairableFiles } from './repairable-files.js'
import { repairSegment } from './unverified-repair.js'

/** A repair can take minutes, and each request that waits behind it holds its memory. */
const PENDING_COMMANDS_MAX = 16

export interface RepairerOptions extends Pick<CoreDeps, 'clock' | 'log'> {
  /** Returns the replicas that currently have corrupt files. */
  readonly corruptReplicas: () => readonly RepairableFiles[]
  readonly findSources: (replica: RepairableFiles) => Promise<RepairSources>
  /** How long a read waits for a repair. */
  readonly waitMs: number
  /** Called after a segment has been repaired. Must not reject. */
  readonly onRepaired: (replica: RepairableFiles, segment: number) => Promise<void>
  /** Called after every repair attempt, successful or not. */
  readonly onAttempt: () => void
}

/** The pending repair of one segment. */
interface Task {
  readonly replica: RepairableFiles
  readonly segment: number
  /** Monotonic time of the next attempt. */
  dueMs: number
  /** Number of attempts since the backoff was last reset. */
  failures: number
  /** The reason why the last attempt failed. */
  problem?: string
  /** Set if every member responded to the last attempt and none had the events. Reads then fail without waiting for another attempt. */
  isUnrecoverable: boolean
  readonly waiters: Set<(isRepaired: boolean) => void>
}

const RETRY_MS_MIN = 250
/** The maximum backoff is long because an attempt may write most of a segment before it fails. */
const RETRY_MS_MAX = 10 * 60_000

/** Repairs the corrupt segments of all replicas on a node, one at a time, and retries with exponential backoff. */
export class Repairer {
  readonly stats = { found: 0, repaired: 0 }
  #tasks: Task[] = []
  readonly #nextAttempt: DelayedTask
  /** Serializes automatic attempts and operator commands. */
  readonly #mutex = new Mutex()
  #pendingCommands = 0
  #isWorking = false

  constructor(private readonly options: RepairerOptions) {
    this.#nextAttempt = new DelayedTask(options.clock, () => void this.#work())
  }

  /** Returns the reason why the last attempt to repair a segment failed, or undefined if no attempt has failed. */
  lastFailure(replica: RepairableFiles, segment: number): string | undefined {
    return this.#find(replica, segment)?.problem
  }

  /** Updates the repair queue. Call it whenever the set of corrupt segments changes. */
  refresh(): void {
    const before = this.#tasks
    this.#tasks = (this.#nextAttempt.isStopped ? [] : this.options.corruptReplicas()).flatMap(replica =>
      replica.corrupt.map(({ segment, path, reason, ranges }) => {
        const known = this.#find(replica, segment)
        if (known !== undefined) return known
        this.stats.found++
        this.options.log.error(
          { context: replica.definition.name, file: path, reason, tokens: formatRanges(ranges) },
          'event segment is damaged; repairing it from other replicas'
        )
        return { replica, segment, dueMs: 0, failures: 0, isUnrecoverable: false, waiters: new Set() }
      })
    )
    const remaining = new Set(this.#tasks)
    for (const task of before) if (!remaining.has(task)) release(task, !this.#nextAttempt.isStopped)
    this.#schedule()
  }

  /** Resets the backoff of all repairs. Call it when a new source may have become available. */
  retryNow(): void {
    for (const task of this.#tasks) Object.assign(task, { dueMs: 0, failures: 0, isUnrecoverable: false })
    this.#schedule()
  }

  /** Waits for a segment to be repaired. Resolves with false on a timeout, when `closing` is aborted, or if no source has the events. */
  async wait(replica: RepairableFiles, segment: number, closing: AbortSignal): Promise<boolean> {
    this.refresh()
    const task = this.#find(replica, segment)
    if (task === undefined || task.isUnrecoverable || closing.aborted) return false
    return new Promise(resolve => {
      const end = (isRepaired: boolean) => {
        task.waiters.delete(end)
        timer.cancel()
        closing.removeEventListener('abort', giveUp)
        resolve(isRepaired)
      }
      const giveUp = () => end(false)
      const timer = this.options.clock.after(this.options.waitMs, giveUp)
      closing.addEventListener('abort', giveUp)
      task.waiters.add(end)
    })
  }

  /** Runs `work` while no repair attempt is in progress. */
  runExclusive<T>(work: () => Promise<T>): Promise<T> {
    return this.#mutex.run(async () => {
      try {
        return await work()
      } finally {
        this.refresh()
        this.options.onAttempt()
      }
    })
  }

  /** Resolves once the attempts and commands that are running or waiting have ended. */
  idle(): Promise<void> {
    return this.#mutex.idle()
  }

  /** Like `runExclusive`, for an operator's command. Rejects with AXONIQ-1900 if too many are waiting. */
  async runCommand<T>(work: () => Promise<T>): Promise<T> {
    if (this.#pendingCommands >= PENDING_COMMANDS_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `${PENDING_COMMANDS_MAX} repair commands are already pending on this node. Try again when they have finished`
      )
    this.#pendingCommands++
    try {
      return await this.runExclusive(work)
    } finally {
      this.#pendingCommands--
    }
  }

  /** Makes one repair attempt, and resolves with its error, or with undefined on success. Must run inside `runExclusive`. */
  async attempt(replica: RepairableFiles, segment: number, sources: RepairSources): Promise<unknown> {
    const { log, clock } = this.options
    const fields = { context: replica.definition.name, segment }
    const task = this.#find(replica, segment)
    if (task === undefined) return undefined
    let failure: unknown
    // Set before the attempt, so that a concurrent `retryNow` is not lost.
    const delayMs = Math.min(RETRY_MS_MIN * 2 ** task.failures++, RETRY_MS_MAX)
    task.dueMs = Number.POSITIVE_INFINITY
    try {
      await repairSegment(replica, segment, sources)
      this.stats.repaired++
      log.info(fields, 'event segment repaired')
      await this.options.onRepaired(replica, segment)
    } catch (error) {
      failure = error
      const problem = [reasonOf(error), ...sources.unavailable()].join('; ')
      if (problem !== task.problem && !this.#nextAttempt.isStopped)
        log.warn({ ...fields, reason: problem }, 'event segment cannot be repaired yet; will retry')
      const ranges = replica.corrupt.find(one => one.segment === segment)?.ranges ?? []
      const noMemberHasEvents = () =>
        error instanceof StorageCorruptionError && sources.unavailable().length === 0
      if (problem !== task.problem && noMemberHasEvents()) await sources.check(ranges)
      task.problem = problem
      task.isUnrecoverable = task.dueMs > 0 && noMemberHasEvents()
      if (task.isUnrecoverable) release(task, false)
    }
    if (task.dueMs > 0) task.dueMs = clock.monotonicMs() + delayMs
    return failure
  }

  stop(): void {
    this.#nextAttempt.stop()
    this.refresh()
  }

  #find(replica: RepairableFiles, segment: number): Task | undefined {
    return this.#tasks.find(task => task.replica === replica && task.segment === segment)
  }

  #schedule(): void {
    const { clock } = this.options
    this.#nextAttempt.cancel()
    if (this.#isWorking || this.#tasks.length === 0) return
    const dueMs = this.#tasks.reduce((earliest, task) => Math.min(earliest, task.dueMs), Infinity)
    const delayMs = dueMs - clock.monotonicMs()
    if (delayMs <= 0) void this.#work()
    else if (delayMs < Infinity) this.#nextAttempt.schedule(delayMs)
  }

  async #work(): Promise<void> {
    const { clock, findSources } = this.options
    const due = this.#tasks.filter(({ dueMs }) => dueMs <= clock.monotonicMs())
    const task = due.find(({ waiters, replica }) => waiters.size > 0 || replica.isClosed) ?? due[0]
    this.#isWorking = true
    if (task !== undefined)
      await this.runExclusive(async () =>
        this.attempt(task.replica, task.segment, await findSources(task.replica))
      )
    this.#isWorking = false
    this.#schedule()
  }
}

function release({ waiters }: Task, isRepaired: boolean): void {
  for (const end of [...waiters]) end(isRepaired)
}
