import { join } from 'node:path'
import type { FileSystem, OpenFile } from '../file-system.js'
import type { JournalOptions } from './journal-options.js'
import { SpareFiles } from './spare-files.js'

const NAME = /^(\d{10})\.journal$/
const DAMAGED_NAME = /^\d{10}\.journal\.damaged$/
/** A file that was not prepared stays small, so that a prepared one soon replaces it. */
const UNPREPARED_SHARE = 1 / 16
const UNPREPARED_BYTES_MIN = 1024 * 1024

export class JournalFile {
  /** Number of running reads. The file is not retired while there are any. */
  readers = 0
  /** Length that the file already has. A sync of data below it does not have to write metadata. */
  filledTo: number
  /** A damaged file is kept for analysis instead of being recycled. */
  isDamaged = false
  /** Size on disk, not counting zeros that were written ahead. */
  bytes = 0

  constructor(
    readonly serial: number,
    readonly file: OpenFile,
    readonly isPrepared: boolean,
    /** A write that would make the file longer than this goes to the next file. */
    readonly bytesMax: number
  ) {
    this.filledTo = isPrepared ? Number.POSITIVE_INFINITY : 0
  }
}

/** The files of a journal, oldest first. A serial number is never used again. */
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

  /** Size of the file `serial` and all later ones. */
  bytesFrom(serial: number): number {
    let bytes = 0
    for (const file of this.#files.values()) if (file.serial >= serial) bytes += file.bytes
    return bytes
  }

  /** Makes `serial` the file to write to; durable when it resolves. Throws StorageFullError only when nothing has changed. */
  async activate(serial: number): Promise<JournalFile> {
    const { directory, fileBytes } = this.options
    const path = join(directory, `${String(serial).padStart(10, '0')}.journal`)
    const isPrepared = await this.#spares.moveTo(path)
    const opened = await this.#fs.open(path, isPrepared ? 'write' : 'create')
    const unpreparedMax = Math.min(fileBytes, Math.max(fileBytes * UNPREPARED_SHARE, UNPREPARED_BYTES_MIN))
    const file = new JournalFile(serial, opened, isPrepared, isPrepared ? fileBytes : unpreparedMax)
    if (isPrepared) file.bytes = fileBytes
    this.#files.set(serial, file)
    await this.#fs.syncDirectory(directory)
    return file
  }

  /** Prepares the next file in the background before it is needed. A server that writes nothing prepares nothing. */
  prepareAhead(current: JournalFile, position: number): void {
    if (position * (current.isPrepared ? 2 : 4) > current.bytesMax) this.#spares.prepare()
  }

  /** Recycles or removes a file that holds no needed record. A damaged file is renamed and kept. */
  async retire(file: JournalFile): Promise<void> {
    this.#files.delete(file.serial)
    const size = await file.file.size()
    await file.file.close()
    const { path } = file.file
    if (file.serial <= this.#erasedThrough) await this.#fs.remove(path)
    else if (file.isDamaged) await this.#fs.rename(path, `${path}.damaged`)
    else await this.#spares.take(path, size)
    await this.#fs.syncDirectory(this.options.directory)
  }

  /** Removes the files that were retired. Those up to `serial` are removed when they are retired, and not kept. */
  async eraseThrough(serial: number): Promise<void> {
    const { directory } = this.options
    this.#erasedThrough = serial
    await this.#spares.removeAll()
    for (const name of await this.#fs.list(directory))
      if (DAMAGED_NAME.test(name)) await this.#fs.remove(join(directory, name))
    await this.#fs.syncDirectory(directory)
  }

  /** True when no earlier file is left, also after a power cut. A retirement that failed may have left one. */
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
