import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { type Limiter, reasonOf } from '../../../../kernel/index.js'
import {
  type EventSegments,
  type OpenFile,
  type SegmentDirectory,
  StorageCorruptionError,
  withFile
} from '../../../../storage/index.js'
import type { ContextOptions } from '../../../core/event-store-options.js'
import type { TimeSlicer } from '../../../core/pacing/time-slicer.js'
import { readEventAt } from './match-reader.js'
import { SSTable, type SSTableRange, UnusableTableError } from './sstable.js'
import { SSTableWriter } from './sstable-writer.js'

/** Format version. It is included in every checksum, so that tables in another format are rebuilt. */
const FORMAT = 2
/** Each version of the index has its own directory. */
const DIRECTORY_NAME = /^tags(?:-([1-9]\d*))?$/
/** Matches a table's file name: first token, next token, level, block count, and the checksum of the last event. */
const TABLE_NAME = /^(\d+)-(\d+)-(\d+)-(\d+)-(\d+)\.tags$/
const TEMPORARY_SUFFIX = '.unfinished'
const TRAILER_LENGTH_BYTES = 4
/** Enough for a table that spans more than 50,000 segments. */
const TRAILER_BYTES_MAX = 1024 * 1024

interface TableName extends SSTableRange {
  readonly name: string
  readonly blocks: number
  readonly lastCrc: number
}

/** Manages a context's SSTable files. They are derived from the event files, so they may be deleted while the node is stopped. */
export class SSTableFiles {
  readonly #directory: string
  readonly #diskReads: Limiter

  constructor(
    private readonly options: ContextOptions,
    private readonly segments: EventSegments,
    version: number
  ) {
    this.#directory = versionPath(options.directory, version)
    this.#diskReads = options.readSlots.newQueue()
  }

  /**
   * Opens a gapless sequence of tables, starting with one that has the first token. Each table must match the event files. If tables
   * overlap, the largest is chosen. All other tables are deleted.
   */
  async openAll(): Promise<SSTable[]> {
    const { fs } = this.options
    const names = (await fs.list(this.#directory)).filter(isTableFile)
    const found = names
      .flatMap(parseName)
      .sort((a, b) => a.firstToken - b.firstToken || b.nextToken - a.nextToken)
    const tables: SSTable[] = []
    for (const candidate of found) {
      const expected = tables.at(-1)?.nextToken ?? this.segments.firstToken
      const { firstToken, nextToken } = candidate
      const isNext =
        tables.length === 0 ? firstToken <= expected && expected < nextToken : firstToken === expected
      if (!isNext || nextToken > this.segments.nextToken) continue
      const table = await this.#openIfUsable(candidate)
      if (table !== undefined) tables.push(table)
    }
    for (const path of names.map(name => join(this.#directory, name))) {
      if (!tables.some(table => table.path === path)) await fs.remove(path)
    }
    return tables
  }

  /** Writes a table to a temporary file, then fsyncs, renames and opens it. */
  async write(
    range: SSTableRange,
    slicer: TimeSlicer,
    fill: (writer: SSTableWriter) => Promise<void>
  ): Promise<SSTable> {
    const { fs } = this.options
    const stem = `${range.firstToken}-${range.nextToken}-${range.level}`
    const temporaryPath = join(this.#directory, stem + TEMPORARY_SUFFIX)
    const lastCrc = await this.#lastCrc(range)
    const layout = this.#layoutOf(range)
    const seed = seedOf(range, lastCrc, layout)
    await fs.createDirectory(this.#directory)
    try {
      const file = await fs.open(temporaryPath, 'create')
      const writer = new SSTableWriter(file, seed, slicer)
      const blocks = await fill(writer)
        .then(() => writer.finish(encodeLayout(layout)))
        .finally(() => file.close())
      const name = `${stem}-${blocks}-${lastCrc}.tags`
      await fs.rename(temporaryPath, join(this.#directory, name))
      await fs.syncDirectory(this.#directory)
      return await this.#open({ ...range, name, blocks, lastCrc }, seed)
    } catch (error) {
      await fs.remove(temporaryPath)
      throw error
    }
  }

  async remove(tables: readonly SSTable[]): Promise<void> {
    await Promise.all(tables.map(table => table.close()))
    for (const { path } of tables) await this.options.fs.remove(path)
  }

  async #openIfUsable(table: TableName): Promise<SSTable | undefined> {
    try {
      const { segments } = this
      // Startup must not wait for another node to supply an offloaded segment.
      const isOffloaded = segments.retention.isOffloaded(segments.segmentOf(table.nextToken - 1).firstToken)
      // A corrupt event does not invalidate the table, and could not be reindexed anyway.
      const lastCrc = isOffloaded
        ? table.lastCrc
        : await this.#lastCrc(table).catch((error: unknown) => {
            if (error instanceof StorageCorruptionError) return table.lastCrc
            throw error
          })
      return await this.#open(table, seedOf(table, lastCrc, await this.#originalLayoutOf(table)))
    } catch (error) {
      if (!(error instanceof UnusableTableError)) throw error
      this.options.log.warn(
        { context: this.options.name, reason: reasonOf(error) },
        'a tag index table does not match the event files; rebuilding it'
      )
      return undefined
    }
  }

  async #open(table: TableName, seed: number): Promise<SSTable> {
    const { fs, cache } = this.options
    const file = await fs.open(join(this.#directory, table.name), 'read')
    try {
      return await SSTable.open({
        ...table,
        file,
        fileBytes: await file.size(),
        seed,
        cache,
        diskReads: this.#diskReads
      })
    } catch (error) {
      await file.close()
      throw error
    }
  }

  /** Returns the first token of each segment that has undeleted events of a table. */
  #layoutOf({ firstToken, nextToken }: SSTableRange): number[] {
    const layout: number[] = []
    for (let token = Math.max(firstToken, this.segments.firstToken); token < nextToken;) {
      const segment = this.segments.segmentOf(token)
      layout.push(segment.firstToken)
      token = segment.nextToken
    }
    return layout
  }

  /** Adds the segments that retention has deleted since the table was written. Only its trailer still knows them. */
  async #originalLayoutOf(table: TableName): Promise<number[]> {
    const layout = this.#layoutOf(table)
    if (table.firstToken >= this.segments.firstToken) return layout
    const path = join(this.#directory, table.name)
    const stored = await withFile(this.options.fs, path, 'read', file => readLayout(file).catch(() => []))
    return [...stored.filter(token => token < layout[0]!), ...layout]
  }

  async #lastCrc({ nextToken }: SSTableRange): Promise<number> {
    return crc32(await readEventAt(this.segments, nextToken - 1))
  }
}

/**
 * Derives the checksum seed that ties a table to its event files. The seed includes the first token of each file, because offsets differ
 * in files from a peer with a different segment size. It also includes the table's last event, because a backup may hold different events.
 */
function seedOf({ firstToken, nextToken }: SSTableRange, lastCrc: number, layout: readonly number[]): number {
  return crc32([FORMAT, firstToken, nextToken, lastCrc, ...layout].join())
}

/** Returns a table's trailer: the tokens as text, separated by commas, and then `u32 length`. */
function encodeLayout(layout: readonly number[]): Buffer {
  const trailer = Buffer.from(`${layout}${' '.repeat(TRAILER_LENGTH_BYTES)}`, 'latin1')
  trailer.writeUInt32BE(trailer.length, trailer.length - TRAILER_LENGTH_BYTES)
  return trailer
}

/**
 * The trailer needs no checksum, because a wrong result gives a wrong seed, and the table is rebuilt. That is also the case if the trailer
 * cannot be read, and for a table of 0.5, which has none.
 */
async function readLayout(file: OpenFile): Promise<number[]> {
  const size = await file.size()
  const end = Buffer.alloc(Math.min(size, TRAILER_BYTES_MAX))
  if (end.length < TRAILER_LENGTH_BYTES) return []
  await file.read(end, size - end.length)
  const length = end.readUInt32BE(end.length - TRAILER_LENGTH_BYTES)
  return end.subarray(-length, -TRAILER_LENGTH_BYTES).toString('latin1').split(',').map(Number)
}

/** Returns the index versions that have a directory on disk. */
export async function listIndexVersions({ fs, directory }: SegmentDirectory): Promise<number[]> {
  const found = (await fs.list(directory)).map(name => DIRECTORY_NAME.exec(name))
  return found.filter(match => match !== null).map(match => Number(match[1] ?? 0))
}

/** Deletes the tables of a context, except those of the `retained` index versions. */
export async function removeTables(
  location: SegmentDirectory,
  retained: readonly number[] = []
): Promise<void> {
  const { fs, directory } = location
  for (const version of await listIndexVersions(location)) {
    const versionDirectory = versionPath(directory, version)
    if (retained.includes(version) || !(await fs.isDirectory(versionDirectory))) continue
    for (const name of (await fs.list(versionDirectory)).filter(isTableFile))
      await fs.remove(join(versionDirectory, name))
    await fs.syncDirectory(versionDirectory)
    await fs.removeIfEmpty(versionDirectory)
  }
}

function versionPath(directory: string, version: number): string {
  return join(directory, version === 0 ? 'tags' : `tags-${version}`)
}

function isTableFile(name: string): boolean {
  return TABLE_NAME.test(name) || name.endsWith(TEMPORARY_SUFFIX)
}

function parseName(name: string): TableName[] {
  const [firstToken = 0, nextToken = 0, level = 0, blocks = 0, lastCrc = 0] =
    TABLE_NAME.exec(name)?.slice(1).map(Number) ?? []
  return nextToken > firstToken ? [{ name, firstToken, nextToken, level, blocks, lastCrc }] : []
}
