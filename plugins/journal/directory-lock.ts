import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { Clock, Logger, Timer } from '../../src/kernel/index.js'
import { isDiskFull } from '../../src/storage/index.js'
import { LockFile, LockInUseError, MISSED_RENEWALS_MAX } from './lock-file.js'

export interface DirectoryLockOptions {
  readonly clock: Clock
  readonly log: Logger
  readonly intervalMs?: number
  /** Called if another process has taken the lock or the lock file was removed. This process must then stop writing. */
  readonly onLost: (error: Error) => void
}

const INTERVAL_MS = 1500
/** Grace period after a takeover. If the previous holder was only paused, its next renewal detects the takeover, and it exits. */
const HANDOVER_INTERVALS = 1.5

/**
 * Prevents two processes from writing to the same directory. If the holder's pid shows that it has exited, the lock is taken over at once.
 * A holder in another container or on another machine cannot be checked by pid, so its lock is taken over when the renewals stop.
 */
export class DirectoryLock {
  readonly #intervalMs: number
  readonly #file: LockFile
  #timer: Timer | undefined
  #isRenewing = false
  #hasWarned = false

  constructor(
    private readonly directory: string,
    private readonly options: DirectoryLockOptions
  ) {
    const { log, intervalMs = INTERVAL_MS } = options
    this.#intervalMs = intervalMs
    const waitMs = intervalMs * (MISSED_RENEWALS_MAX + HANDOVER_INTERVALS)
    const onWait = (holder: string) =>
      log.warn(
        { directory, holder, waitMs },
        'directory is locked by a process that may still be running; startup will continue unless that process renews its lock'
      )
    this.#file = new LockFile(join(directory, 'lock'), { intervalMs, onWait })
  }

  /** Acquires the lock and starts renewing it. Throws if another running process holds it. */
  async acquire(): Promise<void> {
    await mkdir(this.directory, { recursive: true })
    const wasTakenOver = await this.#acquireFile()
    this.#timer = this.options.clock.every(this.#intervalMs, () => void this.#renew())
    // Use a Node.js timer: the timers of `clock` do not keep the process alive, and nothing else may be running yet.
    if (wasTakenOver) await setTimeout(this.#intervalMs * HANDOVER_INTERVALS)
  }

  async release(): Promise<void> {
    if (this.#timer === undefined) return
    this.#stopRenewing()
    await this.#file.release()
  }

  async #acquireFile(): Promise<boolean> {
    try {
      return await this.#file.acquire()
    } catch (error) {
      if (isDiskFull(error))
        throw new Error(`The disk that holds ${this.directory} is full: free up some space`, { cause: error })
      if (!(error instanceof LockInUseError)) throw error
      throw new Error(
        `${error.holder} is already using ${this.directory} (${this.#file.path}). Stop that process, or give this node its own directories (axoniq.axonserver.replication.log-storage-folder, axoniq.axonserver.controldb-path, axoniq.axonserver.event.storage)`
      )
    }
  }

  async #renew(): Promise<void> {
    if (this.#isRenewing) return
    this.#isRenewing = true
    try {
      const isOwn = await this.#file.renew()
      this.#hasWarned = false
      if (!isOwn) this.#onLost()
    } catch (error) {
      this.#onRenewalFailure(error)
    } finally {
      this.#isRenewing = false
    }
  }

  #onLost(): void {
    if (this.#timer === undefined) return
    this.#stopRenewing()
    const message = `This process no longer holds the lock ${this.#file.path}: another process has taken it over, or the file was removed`
    this.options.onLost(new Error(message))
  }

  /** Not fatal: a failed renewal does not mean that the lock is lost. Even after a takeover, the new holder waits for a grace period. */
  #onRenewalFailure(error: unknown): void {
    if (this.#timer === undefined || this.#hasWarned) return
    this.#hasWarned = true
    this.options.log.warn(
      { directory: this.directory, error },
      'failed to renew the directory lock; another server that starts in this directory from a different machine or container will treat the lock as stale'
    )
  }

  #stopRenewing(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
