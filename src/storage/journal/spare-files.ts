import { join } from 'node:path'
import { StorageFullError } from '../log-storage.js'
import type { JournalOptions } from './journal-options.js'

/** The dot keeps these names apart from names that clients choose, which have none. Older versions wrote a dash. */
const NAME = /^spare[-.](\d+)$/
const ZEROS = Buffer.alloc(1024 * 1024)
/** Number of spare files that are kept; others are removed. */
const SPARES_MAX = 2

/**
 * Files that are ready for new records: either new ones, filled with zeros and synced, or retired ones. They already have their full
 * length, so a sync writes no metadata. Old records in a retired file are invalid under its next serial number.
 */
export class SpareFiles {
  readonly #ready: string[] = []
  #next = 0
  #preparing: Promise<void> | undefined
  #closed = false

  constructor(private readonly options: JournalOptions) {}

  async open(): Promise<void> {
    const { fs, directory } = this.options
    for (const name of await fs.list(directory)) {
      const number = NAME.exec(name)?.[1]
      if (number === undefined) continue
      this.#next = Math.max(this.#next, Number(number) + 1)
      const path = join(directory, name)
      // If events are stored in the same directory, this may be the directory of a context.
      if (await fs.isDirectory(path)) continue
      const file = await fs.open(path, 'read')
      const size = await file.size()
      await file.close()
      if (this.#isOfUse(size)) this.#ready.push(path)
      else await fs.remove(path)
    }
  }

  /** Renames a spare file to `path`. False when there is none. */
  async moveTo(path: string): Promise<boolean> {
    const spare = this.#ready[0]
    if (spare === undefined) return false
    await this.options.fs.rename(spare, path)
    this.#ready.shift()
    return true
  }

  /** Keeps a retired file as a spare, or removes it. The caller syncs the directory. */
  async take(path: string, size: number): Promise<void> {
    const { fs } = this.options
    if (!this.#isOfUse(size)) return fs.remove(path)
    const spare = this.#nextPath()
    await fs.rename(path, spare)
    this.#ready.push(spare)
  }

  /** Removes the files that are ready, because retired ones still hold their old records. The caller syncs the directory. */
  async removeAll(): Promise<void> {
    while (this.#ready[0] !== undefined) {
      await this.options.fs.remove(this.#ready[0])
      this.#ready.shift()
    }
  }

  /** Prepares a spare file in the background. When there is little free space, it does not, and the next file grows as it is written. */
  prepare(): void {
    if (this.#closed || this.#ready.length > 0 || this.#preparing !== undefined) return
    const { directory, log } = this.options
    this.#preparing = this.#prepare()
      .catch((error: unknown) => {
        if (error instanceof StorageFullError)
          log.debug({ directory }, 'not enough free space to prepare a journal file')
        else log.warn({ directory, error }, 'no journal file could be prepared ahead')
      })
      .finally(() => {
        this.#preparing = undefined
      })
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#preparing
  }

  /** A file whose preparation was interrupted is too short. A file that a very large entry has made long would waste space forever. */
  #isOfUse(size: number): boolean {
    const { fileBytes } = this.options
    return size >= fileBytes && size <= fileBytes * 2 && this.#ready.length < SPARES_MAX
  }

  async #prepare(): Promise<void> {
    const { fs, directory, fileBytes } = this.options
    // Events and state may be on the same disk. Trying this again and again would keep the disk full for them.
    if ((await fs.freeBytes(directory)) < fileBytes * 2) return
    const path = this.#nextPath()
    const file = await fs.open(path, 'create')
    try {
      for (let at = 0; at < fileBytes && !this.#closed; at += ZEROS.length) {
        await file.write([ZEROS.subarray(0, Math.min(ZEROS.length, fileBytes - at))], at)
        // Synced in steps, so that the disk never has much queued when an append comes.
        await file.sync()
      }
    } catch (error) {
      await file.close()
      await fs.remove(path)
      throw error
    }
    await file.close()
    if (this.#closed) await fs.remove(path)
    else this.#ready.push(path)
  }

  #nextPath(): string {
    return join(this.options.directory, `spare.${this.#next++}`)
  }
}
