import { join } from 'node:path'
import type { FileSystem, OpenFile } from '../file-system.js'
import type { JournalOptions } from './journal-options.js'
import { SpareFiles } from './spare-files.js'

const NAME = /^(\d{10})\.journal$/
const CORRUPT_NAME = /^\d{10}\.journal\.damaged$/
/** A file that was not preallocated may reach only this fraction of the normal size, so that a preallocated file soon takes over. */
const GROWING_FILE_FRACTION = 1 / 16
const GROWING_FILE_BYTES_MIN = 1024 * 1024

export class JournalFile {
  /** Number of in-flight reads. The file is not retired while there are any. */
  readers = 0
  /** The file is already allocated up to this offset. Fsyncing data below the offset requires no metadata write. */
  allocatedTo: number
  /** Whether recovery found corruption in this file. Such a file is set aside for analysis instead of being recycled. */
  isCorrupt = false
  /** Size on disk, excluding the zero fill after the last record. */
  bytes = 0

  constructor(
    readonly serial: number,
    readonly file: OpenFile,
    readonly isPreallocated: boolean,
    /** A write that would grow the file beyond this size goes to the next file. */
    readonly bytesMax: number
  ) {
    this.allocatedTo = isPreallocated ? Number.POSITIVE_INFINITY : 0
  }
}

/** The files of a journal, oldest first. Serial numbers are never reused. */
export class JournalFiles {
  readonly #files = new Map<number, JournalFile>()
  readonly #spares: SpareFiles
  readonly #fs: FileSystem
  #erasedThrough = 0

  constructor(private readonly options: JournalOptions) {
    this.#fs = options.fs
    this.#spares = new SpareFiles(options)
  }

  async open(): Promise<JournalFile[]> {
    const { directory, fileBytes } = this.options
    await this.#fs.createDirectory(directory)
    await this.#spares.open()
    for (const name of await this.#fs.list(directory)) {
      const serial = Number(NAME.exec(name)?.[1])
      if (Number.isNaN(serial)) continue
      const file = await this.#fs.open(join(directory, name), 'write')
      this.#files.set(serial, new JournalFile(serial, file, true, fileBytes))
    }
    return [...this.#files.values()]
  }

  get(serial: number): JournalFile | undefined {
    return this.#files.get(serial)
  }

  below(serial: number): JournalFile[] {
    return [...this.#files.values()].filter(file => file.serial < serial)
  }

  /** Returns the total size of file `serial` and all later files. */
  bytesFrom(serial: number): number {
    let bytes = 0
    for (const file of this.#files.values()) if (file.serial >= serial) bytes += file.bytes
    return bytes
  }

  /** Durably creates file `serial` for subsequent writes, reusing a spare file if possible. On StorageFullError, nothing has changed. */
  async activate(serial: number): Promise<JournalFile> {
    const { directory, fileBytes } = this.options
    const path = join(directory, `${String(serial).padStart(10, '0')}.journal`)
    const isPreallocated = await this.#spares.moveTo(path)
    const opened = await this.#fs.open(path, isPreallocated ? 'write' : 'create')
    const growingBytesMax = Math.min(
      fileBytes,
      Math.max(fileBytes * GROWING_FILE_FRACTION, GROWING_FILE_BYTES_MIN)
    )
    const file = new JournalFile(serial, opened, isPreallocated, isPreallocated ? fileBytes : growingBytesMax)
    if (isPreallocated) file.bytes = fileBytes
    this.#files.set(serial, file)
    await this.#fs.syncDirectory(directory)
    return file
  }

  /** Preallocates the next file in the background if the current one is filling up. An idle server thus preallocates nothing. */
  preallocateNext(current: JournalFile, position: number): void {
    if (position * (current.isPreallocated ? 2 : 4) > current.bytesMax) this.#spares.preallocate()
  }

  /** Recycles or removes a file that has no live records. A corrupt file is renamed and kept. */
  async retire(file: JournalFile): Promise<void> {
    this.#files.delete(file.serial)
    const size = await file.file.size()
    await file.file.close()
    const { path } = file.file
    if (file.serial <= this.#erasedThrough) await this.#fs.remove(path)
    else if (file.isCorrupt) await this.#fs.rename(path, `${path}.damaged`)
    else await this.#spares.recycle(path, size)
    await this.#fs.syncDirectory(this.options.directory)
  }

  /** Removes all retired files. From now on, retiring a file up to and including `serial` also removes it, instead of keeping it. */
  async eraseThrough(serial: number): Promise<void> {
    const { directory } = this.options
    this.#erasedThrough = serial
    await this.#spares.removeAll()
    for (const name of await this.#fs.list(directory))
      if (CORRUPT_NAME.test(name)) await this.#fs.remove(join(directory, name))
    await this.#fs.syncDirectory(directory)
  }

  /** Returns whether all files below `serial` have been durably removed. First removes any such file left over from a failed retirement. */
  async isErasedBelow(serial: number): Promise<boolean> {
    if (this.below(serial).length > 0) return false
    const { directory } = this.options
    for (const name of await this.#fs.list(directory))
      if (Number(NAME.exec(name)?.[1]) < serial) await this.#fs.remove(join(directory, name))
    await this.#fs.syncDirectory(directory)
    return true
  }

  async close(): Promise<void> {
    await this.#spares.close()
    for (const { file } of this.#files.values()) await file.close()
  }
}
