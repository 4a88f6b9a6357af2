import { BACKUP_SUFFIX, type PinnedContext, type PinnedSegment } from '../../../../src/eventstore/index.js'
import { type Clock, reasonOf, yieldToEventLoop } from '../../../../src/kernel/index.js'
import {
  type FileSystem,
  isSameSegment,
  type SegmentSummary,
  StorageCorruptionError,
  segmentFileName,
  verifySegmentChunks
} from '../../../../src/storage/index.js'
import { readChunks, type ThrottleHook, throttleChunks } from '../files.js'
import { type BackupFile, flatName, type IndexFile, type SegmentFile } from '../manifest.js'
import type { BackupDraft, NewFile } from '../repository/backup-repository.js'
import type { EarlierContext } from './key-writer.js'

export interface FileWriterOptions {
  readonly draft: BackupDraft
  /** The context's directory in the backup. */
  readonly directory: string
  readonly earlier: EarlierContext | undefined
  /** The node's own disk. */
  readonly fs: FileSystem
  readonly clock: Clock
  readonly pause: ThrottleHook
  readonly onFile: (file: BackupFile) => void
}

/** Thrown if the node cannot supply a file. Without a segment, the context is skipped. Any other error aborts the backup. */
export class SourceError extends Error {}

/** Writes the event files and the index files of one context, and reuses what an earlier backup has of them. */
export class FileWriter {
  readonly #earlier: ReadonlyMap<string, BackupFile>
  /** Whether events differ from those in the earlier backup. An index file may then differ too, although it has the same name. */
  #hasChangedEvents = false

  constructor(private readonly options: FileWriterOptions) {
    const { segments = [], indexes = [] } = options.earlier?.context ?? {}
    this.#earlier = new Map([...segments, ...indexes].map(file => [file.path, file]))
  }

  async write(context: PinnedContext): Promise<{ segments: SegmentFile[]; indexes: IndexFile[] }> {
    const { directory, pause, onFile } = this.options
    const segments: SegmentFile[] = []
    for (const source of context.segments) {
      const { summary } = source
      await pause()
      const file = await this.#writeSegment(
        source,
        `${directory}/${segmentFileName(summary.segment, BACKUP_SUFFIX)}`
      )
      segments.push({ ...file, summary })
      onFile(file)
    }
    const indexes: IndexFile[] = []
    for (const source of context.indexFiles) {
      await pause()
      const file = await this.#writeIndex(source, `${directory}/${flatName(source)}`)
      if (file === undefined) continue
      indexes.push({ ...file, name: source.name })
      onFile(file)
    }
    return { segments, indexes }
  }

  /** Reuses a segment from an earlier or interrupted backup, or else copies it. */
  async #writeSegment(source: PinnedSegment, path: string): Promise<BackupFile> {
    const { draft } = this.options
    const { summary } = source
    const earlier = this.#earlier.get(path) as SegmentFile | undefined
    const isUnchanged = earlier !== undefined && isSameSegment(earlier.summary, summary)
    if (isUnchanged && (await draft.share(this.options.earlier!.backup, earlier))) return earlier
    const hasGrown = earlier !== undefined && mayHaveGrown(earlier.summary, summary)
    const extended = hasGrown ? await this.#extend(earlier, source) : undefined
    if (extended !== undefined) return extended
    this.#hasChangedEvents ||=
      earlier !== undefined && !isUnchanged && !(hasGrown && draft.extend === undefined)
    const file = this.#newSegment(path, summary)
    return (await draft.resume?.(file)) ?? this.#copy(source, file)
  }

  /** Returns undefined unless the segment continues the earlier file. The checksum over all its records proves that. */
  async #extend(earlier: SegmentFile, source: PinnedSegment): Promise<BackupFile | undefined> {
    const { summary } = source
    if (source.fetch !== undefined) return undefined
    const file = {
      ...this.#newSegment(earlier.path, summary, earlier.summary),
      isFinal: summary.fileLength > summary.dataLength,
      read: (start: number, end: number) => this.#read(readChunks(this.options.fs, source.path, end, start))
    }
    return this.options.draft.extend?.(earlier, file).catch((error: unknown) => {
      if (error instanceof StorageCorruptionError || error instanceof SourceError) return undefined
      throw error
    })
  }

  #newSegment(path: string, summary: SegmentSummary, after?: SegmentSummary): NewFile {
    const { clock, pause } = this.options
    // The scan reads ahead. Yield before pausing, so that the previous chunk is verified first and the throttle counts that work.
    const beforeRead = () => yieldToEventLoop(clock).then(pause)
    return {
      path,
      bytes: summary.fileLength,
      // Without this, a corrupt source would produce a backup that appears intact.
      check: stored => verifySegmentChunks(path, stored, { ...summary, beforeRead, after })
    }
  }

  /** Copies a segment. A corrupt segment is repaired first, if possible. */
  async #copy(source: PinnedSegment, file: NewFile): Promise<BackupFile> {
    if (source.fetch !== undefined) return this.#copyOnce(source, file)
    if (!source.isIntact() && (await source.verify()) === 'corrupt')
      throw new SourceError(
        `${source.path} is corrupt and cannot be repaired: keep the earlier backups, and run "myelin status" for details`
      )
    return this.#copyOnce(source, file).catch(async (error: unknown) => {
      if (!(error instanceof SourceError) || (await source.verify()) !== 'repaired') throw error
      return this.#copyOnce(source, file)
    })
  }

  async #copyOnce({ path, fetch }: PinnedSegment, file: NewFile): Promise<BackupFile> {
    const { draft, fs } = this.options
    try {
      return await draft.write(file, this.#read(fetch?.(0) ?? readChunks(fs, path, file.bytes)))
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
      throw new SourceError(
        `${path} is probably corrupt: keep the earlier backups, and back up another node. Verification of the copy failed: ${reasonOf(error)}`
      )
    }
  }

  /** Returns undefined if the node no longer has the file. A restored node then rebuilds it. */
  async #writeIndex(
    source: PinnedContext['indexFiles'][number],
    path: string
  ): Promise<BackupFile | undefined> {
    const { draft, fs } = this.options
    const earlier = this.#hasChangedEvents ? undefined : this.#earlier.get(path)
    if (earlier !== undefined && (await draft.share(this.options.earlier!.backup, earlier))) return earlier
    const { bytes } = source
    return draft
      .write({ path, bytes }, this.#read(readChunks(fs, source.path, bytes)))
      .catch((error: unknown) => {
        if (error instanceof SourceError) return undefined
        throw error
      })
  }

  /** Throttles the reading of one of the node's files, and turns its failures into a SourceError. */
  #read(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    return throttleChunks(withSourceErrors(chunks), this.options.pause)
  }
}

/** Returns whether a segment may be an earlier one that was active, with more records or a footer. */
function mayHaveGrown(earlier: SegmentSummary, now: SegmentSummary): boolean {
  return (
    earlier.fileLength === earlier.dataLength &&
    earlier.dataLength <= now.dataLength &&
    earlier.fileLength < now.fileLength &&
    now.version === undefined
  )
}

async function* withSourceErrors(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* chunks
  } catch (error) {
    throw new SourceError(reasonOf(error), { cause: error })
  }
}
