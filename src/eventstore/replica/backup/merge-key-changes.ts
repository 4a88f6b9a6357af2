import { type FileSystem, readFile, writeFileAndSync } from '../../../storage/index.js'
import { decodeKeyChanges, encodeKeyChange, type KeyChangeItem } from '../../core/state/key-values.js'

export interface MergeOptions {
  readonly fs: FileSystem
  /** The start of the paths of temporary files, which the caller removes. */
  readonly pathPrefix: string
  /** Awaited between chunks of work. */
  readonly pause: () => Promise<void>
  /** How many bytes of changes are sorted in memory at a time. */
  readonly runBytes?: number
}

const RUN_BYTES = 8 * 1024 * 1024
/** One chunk of each run is in memory during the merge. */
const CHUNK_BYTES = 64 * 1024

/**
 * Applies changes to a sorted dump of keys, and yields the sorted result. All three are chunks of items from `encodeKeyChange`. This is an
 * external merge sort, because the changes need not fit into memory.
 */
export async function* mergeKeyChanges(
  dump: AsyncIterable<Buffer>,
  changes: AsyncIterable<Buffer>,
  options: MergeOptions
): AsyncGenerator<Buffer> {
  const runs = await sortRuns(changes, options)
  if (runs.length === 0) return yield* dump
  const cursors: Cursor[] = []
  for (const [rank, chunks] of [dump, ...runs].entries()) {
    const cursor = new Cursor(chunks[Symbol.asyncIterator](), rank)
    if (await cursor.nextChunk()) insert(cursors, cursor)
  }
  const output: Buffer[] = []
  let bytes = 0
  let previous: Buffer | undefined
  for (let cursor = cursors.shift(); cursor !== undefined; cursor = cursors.shift()) {
    const { key, value } = cursor
    if (value !== undefined && !previous?.equals(key)) {
      output.push(encodeKeyChange(key, value))
      bytes += key.length + value.length
    }
    previous = key
    if (cursor.nextItem() || (await cursor.nextChunk())) insert(cursors, cursor)
    if (bytes < CHUNK_BYTES) continue
    yield Buffer.concat(output.splice(0))
    bytes = 0
  }
  yield Buffer.concat(output)
}

/** Keeps `cursors` ordered by key. Of those at the same key, the one with the latest change comes first. */
function insert(cursors: Cursor[], cursor: Cursor): void {
  let [low, high] = [0, cursors.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    const other = cursors[middle]!
    if ((other.key.compare(cursor.key) || cursor.rank - other.rank) < 0) low = middle + 1
    else high = middle
  }
  cursors.splice(low, 0, cursor)
}

/** Writes the changes to sorted runs, oldest first. A run has only the last change to each of its keys. */
async function sortRuns(
  changes: AsyncIterable<Buffer>,
  options: MergeOptions
): Promise<AsyncIterable<Buffer>[]> {
  const { pause, runBytes = RUN_BYTES } = options
  const runs: AsyncIterable<Buffer>[] = []
  const latest = new Map<string, Buffer | undefined>()
  let bytes = 0
  for await (const chunk of changes) {
    for (const [key, value] of decodeKeyChanges(chunk)) latest.set(key.toString('latin1'), value)
    await pause()
    bytes += chunk.length
    if (bytes < runBytes) continue
    runs.push(await writeRun(latest, runs.length, options))
    bytes = 0
  }
  if (latest.size > 0) runs.push(await writeRun(latest, runs.length, options))
  return runs
}

/** Empties `latest` into temporary files, and returns a reader for them. */
async function writeRun(
  latest: Map<string, Buffer | undefined>,
  run: number,
  { fs, pathPrefix, pause }: MergeOptions
): Promise<AsyncIterable<Buffer>> {
  const paths: string[] = []
  const items: Buffer[] = []
  let bytes = 0
  for (const key of [...latest.keys()].sort()) {
    items.push(encodeKeyChange(Buffer.from(key, 'latin1'), latest.get(key)))
    bytes += items.at(-1)!.length
    latest.delete(key)
    if (bytes < CHUNK_BYTES && latest.size > 0) continue
    paths.push(`${pathPrefix}-${run}-${paths.length}`)
    await writeFileAndSync(fs, paths.at(-1)!, [Buffer.concat(items.splice(0))])
    await pause()
    bytes = 0
  }
  return (async function* () {
    for (const path of paths) yield await readFile(fs, path)
  })()
}

/** A position in a sorted sequence of chunks. */
class Cursor {
  key!: Buffer
  value: Buffer | undefined
  #items: Iterator<KeyChangeItem> = [].values()

  constructor(
    private readonly chunks: AsyncIterator<Buffer>,
    /** Higher for later changes. */
    readonly rank: number
  ) {}

  /** Moves to the next item of the current chunk, or returns false. */
  nextItem(): boolean {
    const { done, value: item } = this.#items.next()
    if (!done) [this.key, this.value] = item
    return !done
  }

  /** Moves to the first item of the next chunk that has one, or returns false. */
  async nextChunk(): Promise<boolean> {
    for (let chunk = await this.chunks.next(); !chunk.done; chunk = await this.chunks.next()) {
      this.#items = decodeKeyChanges(chunk.value)[Symbol.iterator]()
      if (this.nextItem()) return true
    }
    return false
  }
}
