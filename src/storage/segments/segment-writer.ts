import { Mutex, reasonOf } from '../../kernel/index.js'
import type { FileSystem, OpenFile } from '../file-system.js'
import { StorageFullError, StorageIoError } from '../log-storage.js'
import type { Segment } from './segment.js'

/** Records are gathered into one write until it has this many bytes. */
const WRITE_BYTES_MAX = 4 * 1024 * 1024
/** Up to this size, a blocking copy into the page cache is cheaper than a trip through the thread pool. */
const WRITE_NOW_BYTES_MAX = 64 * 1024
/**
 * A sync starts after this many written bytes. If a checkpoint had to sync everything at once, the disk would delay the journal's syncs.
 */
export const SYNC_AHEAD_BYTES = 8 * 1024 * 1024
/** Buffers smaller than this on average are first copied into one: that costs less than passing each one to the kernel. */
const GATHER_BYTES_MIN = 4096

interface PendingWrite {
  readonly segment: Segment
  readonly position: number
  readonly buffers: Buffer[]
  bytes: number
}

/**
 * Writes the appended records in order. Data that a full disk has refused stays queued and is written again at the same place. Any other
 * error is final: after a failed fsync the kernel may have dropped the data, and the next fsync would succeed all the same.
 */
export class SegmentWriter {
  #queue: PendingWrite[] = []
  /** The write to which new records are added; never one that is already running. */
  #collecting: PendingWrite | undefined
  #writing: Promise<void> | undefined
  #next: Promise<void> | undefined
  readonly #syncMutex = new Mutex()
  #syncs = 0
  #failure: StorageIoError | undefined
  #directoryChanged = false
  readonly #unsynced = new Set<Segment>()
  #unwrittenBytes = 0
  #bytesSinceSyncAhead = 0

  constructor(
    private readonly fs: FileSystem,
    private readonly directory: string,
    private readonly onWritten: (segment: Segment) => void,
    private readonly onFailure: (error: StorageIoError) => void
  ) {}

  get unwrittenBytes(): number {
    return this.#unwrittenBytes
  }

  /** Set after the first I/O error. Every later flush and sync rejects with it. */
  get failure(): StorageIoError | undefined {
    return this.#failure
  }

  /** Makes an error final, also one that another descriptor of these files has met. Returns `failure`. */
  fail(error: unknown): StorageIoError {
    if (this.#failure !== undefined) return this.#failure
    this.#failure =
      error instanceof StorageIoError
        ? error
        : new StorageIoError(`Cannot write to ${this.directory}: ${reasonOf(error)}`, { cause: error })
    this.onFailure(this.#failure)
    return this.#failure
  }

  /** Queues a record, as its header and its events, or a footer. */
  add(segment: Segment, position: number, bytes: Buffer, more?: Buffer): void {
    const piece = this.#pieceFor(segment, position)
    piece.buffers.push(bytes)
    if (more !== undefined) piece.buffers.push(more)
    const length = bytes.length + (more?.length ?? 0)
    piece.bytes += length
    this.#unwrittenBytes += length
  }

  /** Writes all that was added before the call. Calls during a write share the one that follows it. */
  flush(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    if (this.#writing === undefined) return this.#queue.length === 0 ? DONE : this.#start()
    if (this.#next === undefined) {
      const again = () => {
        this.#next = undefined
        return this.flush()
      }
      this.#next = this.#writing.then(again, again)
    }
    return this.#next
  }

  /** Flushes, then makes durable all that is written. One at a time. */
  sync(): Promise<void> {
    return this.#syncMutex.run(() => this.#sync())
  }

  /** Resolves when no write or sync is running any more, even if they failed. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#syncMutex.idle(), this.#writing, this.#next])
  }

  /** Goes on writing to the file that has the segment's name now. Its own may have been removed or replaced from outside. */
  async reopen(segment: Segment): Promise<void> {
    const file = await this.fs.open(segment.path, 'write')
    // In turn with the fsyncs, which close the file of a full segment.
    await this.#syncMutex.run(async () => {
      const old = segment.writer
      if (old === undefined) return file.close()
      segment.writer = file
      await this.#writing?.catch(() => {})
      await old.close()
    })
  }

  #pieceFor(segment: Segment, position: number): PendingWrite {
    const last = this.#collecting
    if (last !== undefined && last.segment === segment && last.bytes < WRITE_BYTES_MAX) return last
    const piece: PendingWrite = { segment, position, buffers: [], bytes: 0 }
    this.#queue.push(piece)
    this.#collecting = piece
    return piece
  }

  #start(): Promise<void> {
    this.#writing = this.#writeQueue().finally(() => {
      this.#writing = undefined
    })
    return this.#writing
  }

  async #writeQueue(): Promise<void> {
    this.#collecting = undefined
    for (let count = this.#queue.length; count > 0; count--) {
      const piece = this.#queue[0]!
      try {
        await this.#write(piece)
      } catch (error) {
        throw error instanceof StorageFullError ? diskFull(piece, error) : this.fail(error)
      }
      this.#queue.shift()
      this.#unwrittenBytes -= piece.bytes
      piece.segment.written = piece.position + piece.bytes
      this.#unsynced.add(piece.segment)
      this.#bytesSinceSyncAhead += piece.bytes
      this.onWritten(piece.segment)
    }
    this.#syncAhead()
  }

  /** Ignores a failure, because the next flush or sync meets it again. */
  #syncAhead(): void {
    if (this.#bytesSinceSyncAhead < SYNC_AHEAD_BYTES || this.#syncs > 0) return
    this.#bytesSinceSyncAhead = 0
    this.sync().catch(() => {})
  }

  async #write(piece: PendingWrite): Promise<void> {
    const file = piece.segment.writer ?? (await this.#create(piece.segment))
    const small = piece.bytes < piece.buffers.length * GATHER_BYTES_MIN
    const buffers = small ? [Buffer.concat(piece.buffers, piece.bytes)] : piece.buffers
    // While a sync is running, a blocking write might have to wait for it.
    if (piece.bytes <= WRITE_NOW_BYTES_MAX && this.#syncs === 0) file.writeNow(buffers, piece.position)
    else await file.write(buffers, piece.position)
  }

  async #create(segment: Segment): Promise<OpenFile> {
    const file = await this.fs.open(segment.path, 'create')
    segment.writer = file
    this.#directoryChanged = true
    return file
  }

  async #sync(): Promise<void> {
    await this.flush()
    this.#syncs++
    try {
      await this.#syncFiles()
    } catch (error) {
      throw this.fail(error)
    } finally {
      this.#syncs--
    }
    // An fsync through another descriptor may have consumed the error meanwhile.
    if (this.#failure !== undefined) throw this.#failure
  }

  async #syncFiles(): Promise<void> {
    for (const segment of [...this.#unsynced]) {
      this.#unsynced.delete(segment)
      await segment.writer!.sync()
      if (!segment.sealed || segment.written < segment.fileLength || this.#unsynced.has(segment)) continue
      await segment.writer!.close()
      segment.writer = undefined
      // From now on the block index is read from the footer.
      segment.index = undefined
    }
    if (!this.#directoryChanged) return
    this.#directoryChanged = false
    await this.fs.syncDirectory(this.directory)
  }
}

const DONE = Promise.resolve()

function diskFull(piece: PendingWrite, cause: unknown): StorageFullError {
  return new StorageFullError(
    `No room to write ${piece.bytes} bytes to ${piece.segment.path}. Nothing is lost, the write is repeated: ` +
      'free space on this disk or enlarge it',
    { cause }
  )
}
