import { join } from 'node:path'
import type { JournalOptions } from './journal-options.js'

/** Non-zero, because some file systems store zeros as holes, which reserve no space. */
const CHUNK = Buffer.alloc(1024 * 1024, 0xff)

/** A ballast file that reserves disk space. It is removed when the disk is full, so that in-flight work can complete. */
export class ReserveFile {
  readonly #path: string

  constructor(private readonly options: JournalOptions) {
    this.#path = join(options.directory, 'reserve')
  }

  /** Creates the file unless it exists. If there is not enough free space, throws StorageFullError and leaves no file behind. */
  async create(): Promise<void> {
    const { fs, reserveBytes } = this.options
    if (reserveBytes === 0 || (await this.#exists())) return
    await fs.remove(this.#path)
    const file = await fs.open(this.#path, 'create')
    try {
      for (let at = 0; at < reserveBytes; at += CHUNK.length) {
        await file.write([CHUNK.subarray(0, Math.min(CHUNK.length, reserveBytes - at))], at)
      }
    } catch (error) {
      await file.close()
      await fs.remove(this.#path)
      throw error
    }
    await file.close()
  }

  release(): Promise<void> {
    return this.options.fs.remove(this.#path)
  }

  async #exists(): Promise<boolean> {
    const { fs, reserveBytes } = this.options
    if (!(await fs.exists(this.#path))) return false
    const file = await fs.open(this.#path, 'read')
    const size = await file.size()
    await file.close()
    return size === reserveBytes
  }
}
