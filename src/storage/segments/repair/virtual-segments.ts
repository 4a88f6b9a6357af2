import { lruCache } from '../../../kernel/index.js'
import type { FileSystem } from '../../file-system.js'
import type { BlockReader } from '../read/block-reader.js'
import { Segment } from '../segment.js'
import type { SegmentList } from '../segment-list.js'
import { summarizeSegment } from '../segment-summary.js'
import type { RecordSource, SegmentSummary } from '../types.js'
import { type FileSlice, LocalRecordSource, type RecordFile } from './record-source.js'
import { type ExpectedSegment, SegmentAssembler } from './segment-assembler.js'

interface View {
  readonly summary: SegmentSummary
  readonly slices: readonly FileSlice[]
  readonly footer: Buffer
}

interface ViewedFiles {
  readonly fs: FileSystem
  readonly source: LocalRecordSource
  /** Returns a number that changes whenever a file is replaced. */
  generation(): number
  /** Fills `target`. Rejects if the file has been replaced. */
  read(file: RecordFile, target: Buffer, position: number): Promise<void>
  readonly closing?: AbortSignal
}

const CHANGED = "the source's files changed during the read"
/** Each view holds its footer in memory: 24 KiB per 256 MiB of records, plus the shift table. */
const VIEWS_MAX = 64

/**
 * Presents local records as a virtual segment file, for a member whose segment boundaries differ from this node's. Records are identical on
 * all replicas, so only the footer has to be computed. Computing it requires one pass that reads and verifies the records.
 */
export class VirtualSegments {
  readonly #views = lruCache<string, Promise<View>>(VIEWS_MAX)

  private constructor(private readonly files: ViewedFiles) {}

  /** Creates views over the files of a running replica. */
  static of(segments: SegmentList, blocks: BlockReader, source: LocalRecordSource): VirtualSegments {
    return new VirtualSegments({
      fs: segments.active.fs,
      source,
      generation: () => segments.replacements,
      closing: blocks.closing.signal,
      read: async ({ info }, target, position) => {
        const segment = segments.find(info.firstToken)
        if (segment !== info || segment.isOffloaded) throw new Error(CHANGED)
        await blocks.limiterFor(segment).run(() => blocks.readFully(segment, target, position))
      }
    })
  }

  /** Creates views over the event files in a directory. The directory is listed on the first read. */
  static inDirectory(fs: FileSystem, directory: string, suffixes: readonly string[]): VirtualSegments {
    return new VirtualSegments({
      fs,
      source: LocalRecordSource.inDirectory(fs, directory, suffixes),
      generation: () => 0,
      read: async (file, target, position) => {
        if ((await file.read(position, target.length)).copy(target) < target.length) throw new Error(CHANGED)
      }
    })
  }

  /**
   * Returns the summary of a segment that covers exactly these tokens. Rejects unless this replica has all of them intact. `version`
   * defaults to the highest version of the files.
   */
  async describe(segment: number, nextToken: number, version?: number): Promise<SegmentSummary> {
    const slices = (await this.files.source.slices(segment, nextToken)) ?? []
    version ??= Math.max(0, ...slices.map(({ file }) => file.info.version))
    return (await this.#view({ segment, nextToken, version })).summary
  }

  /** Reads the records from disk. Rejects unless they are intact and form exactly this segment. */
  async verify(summary: SegmentSummary): Promise<void> {
    await this.#build(summary)
  }

  /** Returns unverified bytes of the virtual file. Rejects unless this replica's records form exactly this segment. */
  async read(summary: SegmentSummary, position: number, length: number): Promise<Buffer> {
    const { slices, footer } = await this.#view(summary)
    const bytes = Buffer.allocUnsafe(length)
    let start = -position
    for (const { file, from, to } of slices) {
      const target = bytes.subarray(Math.max(0, start), Math.max(0, start + to - from))
      if (target.length > 0) await this.files.read(file, target, from + Math.max(0, -start))
      start += to - from
    }
    if (start < length) footer.copy(bytes, Math.max(0, start), Math.max(0, -start))
    return bytes
  }

  #view(expected: ExpectedSegment): Promise<View> {
    const { segment, nextToken, version = 0, recordsCrc } = expected
    const key = [segment, nextToken, version, recordsCrc, this.files.generation()].join()
    const view = this.#views.get(key) ?? this.#build(expected)
    this.#views.set(key, view)
    return view.catch((error: unknown) => {
      this.#views.delete(key)
      throw error
    })
  }

  async #build(expected: ExpectedSegment): Promise<View> {
    const slices = await this.files.source.slices(expected.segment, expected.nextToken)
    if (slices === undefined) throw new Error('the source does not have the segment')
    const next = new Segment(this.files.fs, '', '', expected.segment, 0)
    const write = async () => this.files.closing?.throwIfAborted()
    // Accept any version of the local files. Their version can be lower than the peer's if a transformation changed the peer's segment but
    // none of these files. The checksum still proves that the records are correct, and the shift table comes from the same files.
    const source: RecordSource = {
      records: (...range) => this.files.source.records(...range),
      shifts: range => this.files.source.shifts({ ...range, version: 0 })
    }
    const footer = await new SegmentAssembler(next, { expected, sources: [source], write }).run()
    return { summary: summarizeSegment(next)!, slices, footer }
  }
}
