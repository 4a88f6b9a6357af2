import { basename, join } from 'node:path'
import { type FileSystem, openIfExists } from '../../file-system.js'
import { decodeTrailer, TRAILER_BYTES } from '../format/segment-footer.js'
import { decodeShifts, ShiftTableWriter, verifyOrCorrectSection } from '../format/shift-table.js'
import { parseSegmentFileName, type Segment } from '../segment.js'
import type { RecordSource, SegmentSummary, TokenRange } from '../types.js'
import { readUnverified } from './corruption-scan.js'
import { ReadAheadBuffer, type RecordBoundary, walkRecords } from './record-walk.js'
import { type IntactRun, intactRunsOf } from './salvage.js'

type SegmentFileInfo = Readonly<
  Pick<Segment, 'fs' | 'path' | 'firstToken' | 'nextToken' | 'dataLength' | 'fileLength' | 'version'>
>

/** The bytes of one file that hold records from a requested token range. */
export interface FileSlice {
  readonly file: RecordFile
  readonly from: number
  readonly to: number
}

const BOUNDARY_DISTANCE_BYTES = 256 * 1024
const NOTHING = Buffer.alloc(0)

/** Finds records by token, even if the file is corrupt. Needs no footer, and does not hold the file open. */
export class RecordFile {
  /** Record boundaries found by earlier searches, in ascending order. */
  readonly #boundaries: RecordBoundary[]

  /** For the active segment, `info` is a live object whose lengths may grow. */
  constructor(readonly info: SegmentFileInfo) {
    this.#boundaries = [{ position: 0, token: info.firstToken }]
  }

  async read(position: number, length: number): Promise<Buffer> {
    const file = length > 0 ? await openIfExists(this.info.fs, this.info.path) : undefined
    return file === undefined ? NOTHING : readUnverified(file, position, length).finally(() => file.close())
  }

  /** Returns the offset of the record that starts with this token. Returns undefined if there is none, or if corruption hides it. */
  async positionOf(token: number): Promise<number | undefined> {
    const { dataLength, nextToken } = this.info
    const from = this.#boundaries.findLast(boundary => boundary.token <= token)!
    if (from.token === token) return from.position
    const window = new ReadAheadBuffer((position, length) => this.read(position, length))
    for await (const { end } of walkRecords(window, from, { position: dataLength, token: nextToken })) {
      if (end.position - this.#boundaries.at(-1)!.position >= BOUNDARY_DISTANCE_BYTES)
        this.#boundaries.push(end)
      if (end.token >= token) return end.token === token ? end.position : undefined
    }
    return undefined
  }
}

/** Serves records from the files of one replica or directory, regardless of their segment boundaries. */
export class LocalRecordSource implements RecordSource {
  /** `fileOf` returns the file that should contain a token. */
  constructor(private readonly fileOf: (token: number) => Promise<RecordFile | undefined>) {}

  /** Creates a source for the event files in a directory. Lists the directory on the first read, ignoring stubs and unrelated files. */
  static inDirectory(
    fs: FileSystem,
    directory: string,
    suffixes: readonly string[],
    isUsable = (_name: string) => true
  ): LocalRecordSource {
    let listing: Promise<RecordFile[]> | undefined
    return new LocalRecordSource(async token => {
      listing ??= listFiles(fs, directory, suffixes).then(files =>
        files.filter(({ info }) => isUsable(basename(info.path)))
      )
      return (await listing).findLast(({ info }) => info.firstToken <= token && token < info.nextToken)
    })
  }

  async records(token: number, offset: number, length: number): Promise<Buffer> {
    const file = await this.fileOf(token)
    const position = await file?.positionOf(token)
    if (file === undefined || position === undefined) return NOTHING
    return file.read(position + offset, Math.min(length, file.info.dataLength - position - offset))
  }

  async shifts(expected: Pick<SegmentSummary, 'segment' | 'nextToken' | 'version'>): Promise<Buffer> {
    const slices = (await this.slices(expected.segment, expected.nextToken)) ?? []
    if (!slices.some(({ file }) => file.info.version >= (expected.version ?? 0))) return NOTHING
    const table = new ShiftTableWriter()
    let position = 0
    for (const { file, from, to } of slices) {
      const { version, dataLength, fileLength } = file.info
      const shifts =
        version === 0
          ? NOTHING
          : decodeShifts(await file.read(dataLength, fileLength - dataLength), verifyOrCorrectSection)
      if (shifts === undefined) return NOTHING
      table.addSlice(shifts, from, to, position)
      position += to - from
    }
    return table.encode()
  }

  /** Locates the records with `firstToken` ≤ token < `nextToken`. Returns undefined unless this source has all of them. */
  async slices(firstToken: number, nextToken: number): Promise<FileSlice[] | undefined> {
    const slices: FileSlice[] = []
    for (let token = firstToken; token < nextToken;) {
      const file = await this.fileOf(token)
      if (file === undefined) return undefined
      const { dataLength, nextToken: end } = file.info
      const from = await file.positionOf(token)
      const to = nextToken >= end ? dataLength : await file.positionOf(nextToken)
      if (from === undefined || to === undefined) return undefined
      slices.push({ file, from, to })
      token = end
    }
    return slices
  }
}

/** Yields the intact events in a token range of a local source, as runs of frames. `from` must be the first token of a record. */
export async function* readIntactEvents(
  source: RecordSource,
  [from, to]: TokenRange
): AsyncGenerator<IntactRun> {
  const limit = { position: Number.POSITIVE_INFINITY, token: to }
  // Each iteration reads one file of the source.
  for (let token = from, before = -1; before < token && token < to;) {
    const first = token
    before = token
    const window = new ReadAheadBuffer((offset, length) => source.records(first, offset, length))
    for await (const { start, end, header } of walkRecords(window, { position: 0, token }, limit)) {
      if (header === undefined) continue
      token = end.token
      yield* intactRunsOf(await window.at(start.position, header.length), header)
    }
  }
}

async function listFiles(
  fs: FileSystem,
  directory: string,
  suffixes: readonly string[]
): Promise<RecordFile[]> {
  const files: RecordFile[] = []
  for (const name of await fs.list(directory)) {
    const [firstToken] = suffixes.flatMap(suffix => parseSegmentFileName(name, suffix) ?? [])
    const path = join(directory, name)
    const file = firstToken === undefined ? undefined : await openIfExists(fs, path)
    if (firstToken === undefined || file === undefined) continue
    try {
      const fileLength = await file.size()
      if (fileLength <= TRAILER_BYTES) continue
      const trailer = decodeTrailer(
        await readUnverified(file, fileLength - TRAILER_BYTES, TRAILER_BYTES),
        fileLength
      )
      const { nextToken = Number.POSITIVE_INFINITY, dataLength = fileLength, version = 0 } = trailer ?? {}
      files.push(new RecordFile({ fs, path, firstToken, nextToken, dataLength, fileLength, version }))
    } finally {
      await file.close()
    }
  }
  return files
}
