import { join } from 'node:path'
import { StorageFullError } from '../storage-errors.js'
import type { JournalOptions } from './journal-options.js'

/** The dot avoids collisions with client-chosen names, which cannot contain dots. Older versions used a dash. */
const NAME = /^spare[-.](\d+)$/
const ZEROS = Buffer.alloc(1024 * 1024)
/** Maximum number of spare files. Surplus files are removed. */
const SPARES_MAX = 2

/**
 * A pool of files that are ready for new records: either preallocated (zero-filled and fsynced) or recycled. They already have their full
 * length, so an fsync writes no metadata. Stale records in a recycled file are invalid under its new serial number.
 */
export class SpareFiles {
  readonly #ready: string[] = []
  #next = 0
  #preallocation: Promise<void> | undefined
  #closed = false

  constructor(private readonly options: JournalOptions) {}

  async open(): Promise<void> {
    const { fs, directory } = this.options
    for (const name of await fs.list(directory)) {
      const number = NAME.exec(name)?.[1]
      if (number === undefined) continue
      this.#next = Math.max(this.#next, Number(number) + 1)
      const path = join(directory, name)
      // If events are stored in the same directory, this entry may be a context's directory.
      if (await fs.isDirectory(path)) continue
      const file = await fs.open(path, 'read')
      const size = await file.size()
      await file.close()
      if (this.#isReusable(size)) this.#ready.push(path)
      else await fs.remove(path)
    }
  }

  /** Renames a spare file to `path`. Returns false if none is available. */
  async moveTo(path: string): Promise<boolean> {
    const spare = this.#ready[0]
    if (spare === undefined) return false
    await this.options.fs.rename(spare, path)
    this.#ready.shift()
    return true
  }

  /** Recycles a retired file as a spare, or removes it if it is not needed. The caller must fsync the directory. */
  async recycle(path: string, size: number): Promise<void> {
    const { fs } = this.options
    if (!this.#isReusable(size)) return fs.remove(path)
    const spare = this.#nextPath()
    await fs.rename(path, spare)
    this.#ready.push(spare)
  }

  /** Removes all spare files, because recycled ones still contain their old records. The caller must fsync the directory. */
  async removeAll(): Promise<void> {
    while (this.#ready[0] !== undefined) {
      await this.options.fs.remove(this.#ready[0])
      this.#ready.shift()
    }
  }

  /** Preallocates a spare file in the background. Does nothing if disk space is low; the next file then grows as it is written. */
  preallocate(): void {
    if (this.#closed || this.#ready.length > 0 || this.#preallocation !== undefined) return
    const { directory, log } = this.options
    this.#preallocation = this.#preallocate()
      .catch((error: unknown) => {
        if (error instanceof StorageFullError)
          log.debug({ directory }, 'not enough free space to preallocate a journal file')
        else log.warn({ directory, error }, 'failed to preallocate a journal file')
      })
      .finally(() => {
        this.#preallocation = undefined
      })
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#preallocation
  }

  /** A short file is left over from an interrupted preallocation. An oversized file held a huge entry, and would waste space forever. */
  #isReusable(size: number): boolean {
    const { fileBytes } = this.options
    return size >= fileBytes && size <= fileBytes * 2 && this.#ready.length < SPARES_MAX
  }

  async #preallocate(): Promise<void> {
    const { fs, directory, fileBytes } = this.options
    // Event segments and the state store may share this disk. Repeated attempts to preallocate on a nearly full disk would starve them.
    if ((await fs.freeBytes(directory)) < fileBytes * 2) return
    const path = this.#nextPath()
    const file = await fs.open(path, 'create')
    try {
      for (let at = 0; at < fileBytes && !this.#closed; at += ZEROS.length) {
        await file.write([ZEROS.subarray(0, Math.min(ZEROS.length, fileBytes - at))], at)
        // Fsync after each chunk, so that an append never has to wait for a large backlog of unflushed data.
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
