import { Mutex, reasonOf } from '../../../kernel/index.js'
import type { FileSystem, OpenFile } from '../../file-system.js'
import { StorageFullError, StorageIoError } from '../../storage-errors.js'
import type { Segment } from '../segment.js'

/** Records are coalesced into one write until it reaches this size. */
const WRITE_BYTES_MAX = 4 * 1024 * 1024
/** Up to this size, a synchronous copy into the page cache is cheaper than a trip through the thread pool. */
const WRITE_NOW_BYTES_MAX = 64 * 1024
/**
 * A background fsync starts after this many bytes, like RocksDB's `bytes_per_sync`. If a checkpoint had to fsync everything at once, it
 * would delay the journal's fsyncs.
 */
export const BYTES_PER_SYNC = 8 * 1024 * 1024
/** If a write's average buffer size is below this, the buffers are concatenated. That is cheaper than passing each one to the kernel. */
const GATHER_BYTES_MIN = 4096

interface PendingWrite {
  readonly segment: Segment
  readonly position: number
  readonly buffers: Buffer[]
  bytes: number
}

/**
 * Writes appended records in order. If the disk is full, the data stays queued and is rewritten at the same offset. Any other error is
 * permanent: after a failed fsync the kernel may have dropped the data, and the next fsync would still succeed.
 */
export class SegmentWriter {
  #queue: PendingWrite[] = []
  /** The queued write to which new records are added. Never a write that is already in flight. */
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

  /** The first I/O error. Every later flush and fsync rejects with it. */
  get failure(): StorageIoError | undefined {
    return this.#failure
  }

  /** Permanently fails the writer and returns `failure`. Also called when an error occurs on another descriptor for the same files. */
  fail(error: unknown): StorageIoError {
    if (this.#failure !== undefined) return this.#failure
    this.#failure =
      error instanceof StorageIoError
        ? error
        : new StorageIoError(`Cannot write to ${this.directory}: ${reasonOf(error)}`, { cause: error })
    this.onFailure(this.#failure)
    return this.#failure
  }

  /** Queues a record (its header and its events) or a footer. */
  add(segment: Segment, position: number, bytes: Buffer, more?: Buffer): void {
    const write = this.#pendingWriteFor(segment, position)
    write.buffers.push(bytes)
    if (more !== undefined) write.buffers.push(more)
    const length = bytes.length + (more?.length ?? 0)
    write.bytes += length
    this.#unwrittenBytes += length
  }

  /** Writes everything that was queued before the call. Calls made during a write share the next write. */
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

  /** Flushes, then fsyncs everything that has been written. Calls are serialized. */
  sync(): Promise<void> {
    return this.#syncMutex.run(() => this.#sync())
  }

  /** Includes the segment's file and the directory in the next fsync, although this writer has not changed them. */
  markUnsynced(segment: Segment): void {
    if (segment.writer !== undefined) this.#unsynced.add(segment)
    this.#directoryChanged = true
  }

  /** Resolves once no write or fsync is in flight, whether or not they succeeded. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#syncMutex.idle(), this.#writing, this.#next])
  }

  /** Reopens the segment's path for writing, because the currently open file may have been removed or replaced externally. */
  async reopen(segment: Segment): Promise<void> {
    const file = await this.fs.open(segment.path, 'write')
    // Hold the fsync mutex, because an fsync closes the files of sealed segments.
    await this.#syncMutex.run(async () => {
      const old = segment.writer
      if (old === undefined) return file.close()
      segment.writer = file
      await this.#writing?.catch(() => {})
      await old.close()
    })
  }

  #pendingWriteFor(segment: Segment, position: number): PendingWrite {
    const last = this.#collecting
    if (last !== undefined && last.segment === segment && last.bytes < WRITE_BYTES_MAX) return last
    const write: PendingWrite = { segment, position, buffers: [], bytes: 0 }
    this.#queue.push(write)
    this.#collecting = write
    return write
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
      const write = this.#queue[0]!
      try {
        await this.#write(write)
      } catch (error) {
        throw error instanceof StorageFullError ? diskFullError(write, error) : this.fail(error)
      }
      this.#queue.shift()
      this.#unwrittenBytes -= write.bytes
      write.segment.written = write.position + write.bytes
      this.#unsynced.add(write.segment)
      this.#bytesSinceSyncAhead += write.bytes
      this.onWritten(write.segment)
    }
    this.#syncAhead()
  }

  /** Ignores failures, because the next flush or fsync reports them. */
  #syncAhead(): void {
    if (this.#bytesSinceSyncAhead < BYTES_PER_SYNC || this.#syncs > 0) return
    this.#bytesSinceSyncAhead = 0
    this.sync().catch(() => {})
  }

  async #write(write: PendingWrite): Promise<void> {
    const file = write.segment.writer ?? (await this.#create(write.segment))
    const small = write.bytes < write.buffers.length * GATHER_BYTES_MIN
    const buffers = small ? [Buffer.concat(write.buffers, write.bytes)] : write.buffers
    // A synchronous write could block on a running fsync.
    if (write.bytes <= WRITE_NOW_BYTES_MAX && this.#syncs === 0) file.writeNow(buffers, write.position)
    else await file.write(buffers, write.position)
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
    // Success is not enough: the kernel reports a write error only once, and may have reported it to an fsync on another descriptor.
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

function diskFullError(write: PendingWrite, cause: unknown): StorageFullError {
  return new StorageFullError(
    `Not enough disk space to write ${write.bytes} bytes to ${write.segment.path}. No data is lost and the write will be retried: ` +
      'free up space on this disk or enlarge it',
    { cause }
  )
}
