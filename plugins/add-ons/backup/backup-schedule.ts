import { Cron } from 'croner'
import type { BackupList } from '../../../src/api/index.js'
import { type Clock, DelayedTask, type Logger, Mutex, reasonOf } from '../../../src/kernel/index.js'
import { type FileSystem, readFile } from '../../../src/storage/index.js'
import { type BackupService, NO_KEY } from './backup-service.js'
import type { BackupRequest } from './backup-status.js'
import { replaceFile } from './files.js'
import { backupName, formatTime } from './format-time.js'

export interface BackupScheduleOptions {
  /** `myelin.backup.schedule`. */
  readonly cron: string
  /** `myelin.backup.time-zone`. */
  readonly timeZone: string
  readonly retention: Pick<BackupRequest, 'keepHourly' | 'keepDaily' | 'keepMonthly' | 'pruneExpired'> & {
    readonly keep: number
  }
  /** Whether the operator has set a backup key, or `myelin.backup.allow-unsealed`. */
  readonly hasChosenSealing: boolean
  /** The URL in `myelin.backup.destination`. Without it, the backups go to the backup location. */
  readonly destination?: string | undefined
  /** Returns whether a backup must have every context of the cluster in order to be current. */
  readonly needsAllContexts: () => boolean
  readonly backups: Pick<BackupService, 'node' | 'createVerified'>
  /** Holds the `ScheduleState`. */
  readonly file: string
  readonly fs: FileSystem
  readonly clock: Clock
  readonly log: Logger
}

/** What a node must remember across a restart. Stored as JSON. */
interface ScheduleState {
  /** The first scheduled time that has no successful backup yet, in milliseconds since the epoch. */
  readonly dueAtMs: number
  readonly failure?: string | undefined
  /** The destination to which release 0.5 took backups, until the node gets a backup key. Null otherwise; that release omits it. */
  readonly unsealedDestination?: string | null
}

/** The directory of scheduled backups within the backup location. Pruning therefore never removes a manual backup. */
const PARENT = 'scheduled'
/** A node that has just started needs time to catch up. Otherwise its backup would not be current. */
export const CATCH_UP_DELAY_MS = 60_000
export const RETRY_DELAY_MS = 15 * 60_000
/** Timers do not follow the wall clock when it jumps, or when the machine is suspended. */
const CHECK_INTERVAL_MS = 60_000

/**
 * Parses a cron expression with five fields, or six if the first is seconds. Returns a function that gives the first scheduled time after
 * a time, in milliseconds since the epoch. A time of day that daylight saving time skips is due when the clocks change, and one that it
 * repeats is due once. Throws if the time zone is unknown, or if the expression is invalid or never matches.
 */
export function parseSchedule(
  expression: string,
  nowMs: number,
  timeZone = 'UTC'
): (afterMs: number) => number {
  // A fixed offset spares the process from loading the time zone data.
  const zone = timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: resolveTimeZone(timeZone) }
  try {
    // The library takes a text with a colon for a single date.
    if (expression.includes(':')) throw new Error('it is a time, not a cron expression')
    const cron = new Cron(expression, { ...zone, mode: '5-or-6-parts' })
    if (cron.nextRun(new Date(nowMs)) === null) throw new Error('it matches no date')
    return afterMs => cron.nextRun(new Date(afterMs))!.getTime()
  } catch (error) {
    throw new Error(
      `myelin.backup.schedule is "${expression}", which is invalid: ${reasonOf(error)}. For a backup at 03:00 every day, use 0 3 * * *`
    )
  }
}

function resolveTimeZone(timeZone: string): string {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  } catch {
    throw new Error(
      `myelin.backup.time-zone is "${timeZone}", which is unknown. Use an IANA name, such as Europe/Berlin`
    )
  }
}

/**
 * Takes verified backups at the times of a cron expression, one at a time. A backup that fails, or that the node misses while it is down,
 * is retried. `status.failure` reports it until a backup succeeds, and survives a restart.
 */
export class BackupSchedule {
  readonly #timeAfter: (afterMs: number) => number
  readonly #check: DelayedTask
  readonly #saving = new Mutex()
  #state: ScheduleState
  #nextAtMs: number
  #retryAtMs = Number.POSITIVE_INFINITY
  #running: Promise<void> | undefined
  /** Set if a scheduled time has passed during the running backup. */
  #overlap: string | undefined
  /** How many scheduled backups have failed, or were missed or skipped, since the process started. */
  failures = 0
  /** Whether the schedule is from release 0.5, and goes on writing to its bucket without a key. */
  isUnsealed = false

  constructor(private readonly options: BackupScheduleOptions) {
    const { cron, timeZone, clock } = options
    this.#timeAfter = parseSchedule(cron, clock.now(), timeZone)
    this.#nextAtMs = this.#timeAfter(clock.now())
    this.#state = { dueAtMs: this.#nextAtMs }
    this.#check = new DelayedTask(clock, () => this.#startIfDue())
  }

  get status(): NonNullable<BackupList['schedule']> {
    const { cron, timeZone } = this.options
    const { keep } = this.options.retention
    const { failure } = this.#state
    const nextAtMs = Math.min(this.#nextAtMs, this.#retryAtMs)
    return { cron, timeZone, keep, nextAtMs, ...(failure !== undefined && { failure }) }
  }

  /** Loads the stored state, and starts the timer. A missing or unreadable file is treated as a new schedule. */
  async open(): Promise<void> {
    const { fs, file, clock, destination, hasChosenSealing } = this.options
    const stored: Partial<ScheduleState> = await readFile(fs, file)
      .then(json => ({ ...JSON.parse(String(json)) }))
      .catch(() => ({}))
    const { dueAtMs = Number.POSITIVE_INFINITY } = stored
    const failure = stored.failure === NO_KEY ? undefined : stored.failure
    const { unsealedDestination = 'dueAtMs' in stored ? destination : null } = stored
    this.isUnsealed = !hasChosenSealing && destination !== undefined && unsealedDestination === destination
    if (dueAtMs > clock.now()) this.#save({ dueAtMs: this.#nextAtMs, failure })
    else {
      this.#retryAtMs = clock.now() + CATCH_UP_DELAY_MS
      this.#state = { dueAtMs }
      this.#fail(failure ?? `The backup of ${formatTime(dueAtMs)} was missed, because the node was stopped`)
    }
    await this.#saving.idle()
    // Do not wait for the first backup to show that none can be taken.
    if (destination !== undefined && !hasChosenSealing && !this.isUnsealed) this.#fail(NO_KEY)
    this.#startIfDue()
  }

  /** Starts no more backups, and resolves once the running one has ended. `BackupService.stop` interrupts that backup. */
  async stop(): Promise<void> {
    this.#check.stop()
    await this.#running
    await this.#saving.idle()
  }

  #startIfDue(): void {
    const nowMs = this.options.clock.now()
    const dueAtMs = Math.min(this.#nextAtMs, this.#retryAtMs)
    // Recomputing this on every check also corrects it after the clock has been set back.
    this.#nextAtMs = this.#timeAfter(nowMs)
    if (dueAtMs <= nowMs) {
      this.#retryAtMs = Number.POSITIVE_INFINITY
      if (this.#running === undefined) this.#running = this.#run(nowMs)
      else {
        this.#overlap = `The backup of ${formatTime(dueAtMs)} was skipped, because the previous one was still running. Schedule backups less often, or raise myelin.backup.time-percent`
        this.#fail(this.#overlap)
      }
    }
    this.#check.reschedule(Math.min(this.#nextAtMs - nowMs, this.#retryAtMs - nowMs, CHECK_INTERVAL_MS))
  }

  async #run(nowMs: number): Promise<void> {
    const { backups, destination, retention, needsAllContexts, clock } = this.options
    this.#overlap = undefined
    try {
      await backups.createVerified(
        {
          folder: destination ? `${destination}/${PARENT}` : `${PARENT}/${backupName(nowMs, backups.node)}`,
          ...retention,
          storedOnly: !needsAllContexts()
        },
        this.isUnsealed
      )
      this.#save({ dueAtMs: this.#nextAtMs, failure: this.#overlap })
    } catch (error) {
      this.#retryAtMs = clock.now() + RETRY_DELAY_MS
      this.#fail(reasonOf(error))
    } finally {
      this.#running = undefined
    }
  }

  #fail(failure: string): void {
    this.failures++
    this.options.log.warn({ reason: failure }, 'a scheduled backup was not taken')
    this.#save({ ...this.#state, failure })
  }

  #save(state: ScheduleState): void {
    const { fs, file, log, destination } = this.options
    const json = JSON.stringify({ ...state, unsealedDestination: this.isUnsealed ? destination : null })
    this.#state = state
    this.#saving
      .run(() => (state === this.#state ? replaceFile(fs, file, json) : undefined))
      .catch((error: unknown) =>
        log.warn({ reason: reasonOf(error) }, 'failed to save the state of the backup schedule')
      )
  }
}
