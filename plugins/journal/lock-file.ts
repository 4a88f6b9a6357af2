import { randomUUID } from 'node:crypto'
import { open, rm } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import {
  currentProcessIdentity,
  isRunning,
  type ProcessIdentity,
  parseIdentity,
  toStoredIdentity
} from './process-identity.js'

export interface LockFileOptions {
  readonly intervalMs: number
  /** Called when `holder` may still be running, before `acquire` waits `MISSED_RENEWALS_MAX` intervals for it to renew the lock. */
  readonly onWait: (holder: string) => void
}

/** Another running process holds the lock. `holder` describes it in a form that can start a sentence, such as `Process 42`. */
export class LockInUseError extends Error {
  constructor(readonly holder: string) {
    super(`${holder} holds the lock`)
  }
}

/** A holder on another machine or in another container is presumed dead after this many intervals without a renewal. */
export const MISSED_RENEWALS_MAX = 3
const ATTEMPTS_MAX = 5

interface LockState {
  readonly text: string
  /** Modification time. It tells apart two files with the same text, such as empty ones. */
  readonly changedMs: number
}

/**
 * A lock file that identifies its holder. It relies only on exclusive file creation, because network shares support neither hard links nor
 * Unix locks. They also let only the owner of a file set its timestamps.
 */
export class LockFile {
  readonly #id = randomUUID()
  #self: ProcessIdentity | undefined
  #renewals = 0

  constructor(
    readonly path: string,
    private readonly options: LockFileOptions
  ) {}

  /**
   * Acquires the lock, or throws `LockInUseError` if another process holds it. Returns true if the previous holder stopped renewing the
   * lock but ran in another container or on another machine. Such a holder may be dead or merely paused.
   */
  async acquire(): Promise<boolean> {
    this.#self = await currentProcessIdentity()
    let wasTakenOver = false
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (await this.#create()) return wasTakenOver
      const found = await this.#read()
      if (found === undefined) continue
      if (await this.#throwIfAlive(found, this.#self)) wasTakenOver = true
      await this.#remove(found)
    }
    throw new Error(`${this.path} keeps reappearing: another process is starting in this directory`)
  }

  /** Renews the lock. Returns false if another process has taken it or the file was removed. Throws on I/O errors. */
  async renew(): Promise<boolean> {
    const file = await open(this.path, 'r+').catch(ignoreMissing)
    if (file === undefined) return false
    try {
      // Read and write through the same handle. If another process has replaced the file in between, its new file is not overwritten.
      if (!this.#isOwn(await file.readFile('utf8'))) return false
      this.#renewals++
      await file.write(this.#text(), 0)
      return true
    } finally {
      await file.close()
    }
  }

  async release(): Promise<void> {
    const found = await this.#read()
    if (found !== undefined && this.#isOwn(found.text)) await rm(this.path, { force: true })
  }

  async #create(): Promise<boolean> {
    const startMs = performance.now()
    const file = await open(this.path, 'wx').catch(ignoreExisting)
    if (file === undefined) return false
    try {
      await file.writeFile(this.#text())
    } catch (error) {
      await rm(this.path, { force: true })
      throw error
    } finally {
      await file.close()
    }
    // Another process may remove a lock file that stays empty for a whole interval. If the write took that long, the attempt fails.
    const wasQuick = performance.now() - startMs < this.options.intervalMs
    return wasQuick && this.#isOwn((await this.#read())?.text ?? '')
  }

  /** Throws if the lock's holder is known to be alive. Returns true if the holder has stopped renewing but may still be running. */
  async #throwIfAlive(found: LockState, self: ProcessIdentity): Promise<boolean> {
    if (this.#isOwn(found.text)) return false
    const holder = parseIdentity(found.text)
    if (holder !== undefined && (holder.pidScope === '' || holder.pidScope === self.pidScope)) {
      if (await isRunning(holder)) throw new LockInUseError(`Process ${holder.pid}`)
      return false
    }
    const name = holder === undefined ? 'Another process' : `Process ${holder.pid} on ${hostOf(holder)}`
    this.options.onWait(name)
    for (let interval = 0; interval < MISSED_RENEWALS_MAX; interval++) {
      await setTimeout(this.options.intervalMs)
      const now = await this.#read()
      if (now === undefined) return false
      if (!isSame(now, found)) throw new LockInUseError(name)
    }
    return true
  }

  /** Removes a stale lock file. A second lock guards the removal, so that a slow process cannot remove a lock that was just re-created. */
  async #remove(stale: LockState): Promise<void> {
    const removal = new LockFile(`${this.path}.removal`, this.options)
    await removal.acquire()
    try {
      const now = await this.#read()
      if (now !== undefined && isSame(now, stale)) await rm(this.path, { force: true })
    } finally {
      await removal.release()
    }
  }

  /** Reopens the file each time, because network file systems revalidate their cache only on open. */
  async #read(): Promise<LockState | undefined> {
    const file = await open(this.path, 'r').catch(ignoreMissing)
    if (file === undefined) return undefined
    try {
      return { text: await file.readFile('utf8'), changedMs: (await file.stat()).mtimeMs }
    } finally {
      await file.close()
    }
  }

  #isOwn(text: string): boolean {
    return text.includes(this.#id)
  }

  /** The content always has the same length, so that it can be overwritten in place. */
  #text(): string {
    return JSON.stringify({
      renewals: `${this.#renewals}`.padStart(12, '0'),
      id: this.#id,
      ...toStoredIdentity(this.#self!)
    })
  }
}

function isSame(now: LockState, before: LockState): boolean {
  return now.text === before.text && now.changedMs === before.changedMs
}

function hostOf({ pidScope }: ProcessIdentity): string {
  return pidScope.split(' ')[0] || 'another machine'
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}

function ignoreExisting(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'EEXIST') throw error
}
