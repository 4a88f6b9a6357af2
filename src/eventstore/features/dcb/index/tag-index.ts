import { BackgroundTask, reasonOf } from '../../../../kernel/index.js'
import {
  type BeforeRead,
  type EventSegments,
  EXTENT_BYTES,
  FRAME_HEADER_BYTES,
  iterateEvents,
  RECORD_HEADER_BYTES,
  type RecordLocation,
  type TransactionRecord
} from '../../../../storage/index.js'
import type { ContextOptions } from '../../../core/event-store-options.js'
import { Cost, Pace } from '../../../core/read/pace.js'
import { type Criteria, matches } from '../../../core/tags/criteria.js'
import type { PostingSource } from './postings.js'
import { RecentTags } from './recent-tags.js'
import { TableFiles } from './table-files.js'
import { type TagTable, UnusableTableError } from './tag-table.js'

/** When this many pieces of the index wait in memory for their tables, new events are indexed later. */
const WAITING_MAX = 2
const TABLES_PER_MERGE = 8
const TABLE_BYTES_MAX = 1024 * 1024 * 1024
const EVENTS_PER_STEP = 256
const BYTES_PER_STEP = 128 * 1024

interface Edition {
  /** The number of applied transformations whose names it has. */
  readonly version: number
  readonly onCaughtUp: () => void
}

export interface TagIndexStats {
  readonly tables: number
  readonly tableBytes: number
  readonly memoryBytes: number
  /** Searches read each of these events. */
  readonly unindexedEvents: number
  /** Events are being indexed, or tables are being written. */
  readonly isBusy: boolean
}

/**
 * Finds events by the name and tags with which they were stored: old ones in tables, new ones in memory. It covers the events from the
 * first one on without a gap, but may be behind: after a start or a transfer, after damage, and while the disk is full. It then catches up
 * in the background, and searches read the remaining events themselves. So no answer depends on how far it is.
 */
export class TagIndex {
  /** Events below this token may have other names than the index says (`index-versions.ts`). */
  oldNamesBefore = 0
  #tables: TagTable[] = []
  /** Full pieces that wait for their tables, oldest first. */
  #waiting: RecentTags[] = []
  #active: RecentTags
  #unusable: TagTable[] = []
  /** A start deletes tables beyond the checkpoint, so only those below this token are merged into large ones. */
  #durableToken: number
  #isOpen = false
  readonly #files: TableFiles
  readonly #tasks: readonly BackgroundTask[]
  readonly #life = { cancelled: false }
  readonly #catchUpPace: Pace

  constructor(
    private readonly options: ContextOptions,
    private readonly segments: EventSegments,
    private readonly edition: Edition
  ) {
    this.#catchUpPace = new Pace(this.#life, options.clock)
    this.#files = new TableFiles(options, segments, edition.version)
    this.#active = new RecentTags(segments.firstToken)
    this.#durableToken = segments.nextToken
    const steps = [() => this.#nextCatchUp(), () => this.#nextWrite(), () => this.#nextMerge()]
    this.#tasks = steps.map(
      step => new BackgroundTask({ clock: options.clock, step, onError: error => this.#failed(error) })
    )
  }

  /** Begins to index. Until then the index is empty and costs nothing. */
  async open(): Promise<void> {
    this.#tables = await this.#files.openAll()
    this.#active = new RecentTags(this.#tables.at(-1)?.nextToken ?? this.segments.firstToken)
    this.#isOpen = true
    this.#wake()
  }

  get version(): number {
    return this.edition.version
  }

  get stats(): TagIndexStats {
    return {
      tables: this.#tables.length,
      tableBytes: bytesOf(this.#tables),
      memoryBytes:
        this.#waiting.reduce((sum, recent) => sum + recent.memoryBytes, this.#active.memoryBytes) +
        this.#tables.reduce((sum, { filter }) => sum + filter.bytes, 0),
      unindexedEvents: this.#unindexed,
      isBusy: this.#tasks.some(task => task.isRunning)
    }
  }

  /** The piece of the index that has this token; undefined when it is not indexed. */
  sourceOf(token: number): PostingSource | undefined {
    if (token >= this.#active.firstToken) return token < this.#active.nextToken ? this.#active : undefined
    const reaches = (source: PostingSource) => token < source.nextToken
    return this.#tables.find(reaches) ?? this.#waiting.find(reaches)
  }

  /** True when memory shows at once that no event from this token on matches. That answers most conditions. False: only a search can tell. */
  rulesOut(criteria: Criteria, from: number): boolean {
    const active = this.#active
    return (
      from >= Math.max(active.firstToken, this.oldNamesBefore) &&
      this.#unindexed === 0 &&
      !matches(criteria, term => active.has(term, from))
    )
  }

  eventsStored(record: TransactionRecord, at: RecordLocation): void {
    if (!this.#isOpen || record.firstToken !== this.#active.nextToken) return
    let position = at.position + RECORD_HEADER_BYTES
    for (const event of iterateEvents(record.events)) {
      if (!this.#add(event, position)) break
      position += FRAME_HEADER_BYTES + event.length
    }
    if (this.#waiting.length > 0) this.#wake()
  }

  checkpointed(nextToken: number): void {
    this.#durableToken = nextToken
    this.#wake()
  }

  /** Gives up the pieces that have only deleted events. */
  forgetDeleted(): void {
    const { firstToken } = this.segments
    const isLeft = ({ nextToken }: PostingSource) => nextToken > firstToken
    this.#unusable.push(...this.#tables.filter(table => !isLeft(table)))
    this.#tables = this.#tables.filter(isLeft)
    this.#waiting = this.#waiting.filter(isLeft)
    if (!isLeft(this.#active)) this.#active = new RecentTags(firstToken)
    this.#wake()
  }

  /** Drops a table that cannot be read, and all that follows it. A table that was merged meanwhile is gone already. */
  discard({ table, message }: UnusableTableError): void {
    const at = this.#tables.indexOf(table)
    if (at < 0) return
    this.options.log.warn(
      { context: this.options.name, reason: message },
      'a table of tags is damaged: it is built again from the event files, and searches are slower until then'
    )
    this.#unusable.push(...this.#tables.splice(at))
    this.#waiting = []
    this.#active = new RecentTags(Math.max(table.firstToken, this.segments.firstToken))
    this.#wake()
  }

  /** Reads all tables, and builds the corrupt ones again. */
  async verify(throttle: BeforeRead): Promise<void> {
    for (const table of [...this.#tables]) {
      await table.verify(throttle).catch((error: unknown) => {
        if (!(error instanceof UnusableTableError)) throw error
        this.discard(error)
      })
    }
  }

  /** Forgets the events from this token on, and indexes them again. Resolves when their tables are deleted. */
  discardFrom(token: number): Promise<void> {
    const tables = this.#tables.filter(table => table.nextToken > token)
    this.#tables = this.#tables.filter(table => table.nextToken <= token)
    this.#waiting = []
    this.#active = new RecentTags(this.#tables.at(-1)?.nextToken ?? this.segments.firstToken)
    return this.#files.remove(tables).finally(() => this.#wake())
  }

  async close(): Promise<void> {
    this.#life.cancelled = true
    await Promise.all(this.#tasks.map(task => task.stop()))
    const tables = [...this.#tables.splice(0), ...this.#unusable.splice(0)]
    this.#active = new RecentTags(this.segments.firstToken)
    for (const table of tables) await table.close()
  }

  get #unindexed(): number {
    return this.segments.nextToken - this.#active.nextToken
  }

  #wake(): void {
    if (this.#isOpen) for (const task of this.#tasks) task.wake()
  }

  /** False when memory is full. */
  #add(event: Buffer, position: number): boolean {
    if (this.#waiting.length >= WAITING_MAX) return false
    const active = this.#active
    active.add(event, position)
    if (Math.max(active.memoryBytes, active.eventBytes) >= (this.options.extentBytes ?? EXTENT_BYTES)) {
      this.#waiting.push(active)
      this.#active = new RecentTags(active.nextToken)
    }
    return true
  }

  #nextCatchUp(): Promise<void> | undefined {
    return this.#unindexed > 0 && this.#waiting.length < WAITING_MAX ? this.#catchUp() : undefined
  }

  /** Also indexes as many events as were appended during its last pause, so that it gains under any load. */
  async #catchUp(): Promise<void> {
    const goal = Math.max(0, this.#unindexed - EVENTS_PER_STEP)
    if (this.#catchUpPace.spend((this.#unindexed - goal) * Cost.event)) await this.#catchUpPace.pause()
    const cursor = this.segments.cursor(this.#active.nextToken)
    do {
      const positions: number[] = []
      const { firstToken, events } = await cursor.next(EVENTS_PER_STEP, BYTES_PER_STEP, positions)
      if (
        firstToken !== this.#active.nextToken ||
        !events.every((event, i) => this.#add(event, positions[i]!))
      )
        break
    } while (this.#unindexed > goal)
    if (this.#unindexed === 0) this.edition.onCaughtUp()
    this.#wake()
  }

  /** Unusable tables go first, because the new ones may get their names. */
  #nextWrite(): Promise<void> | undefined {
    if (this.#unusable.length > 0) return this.#files.remove(this.#unusable.splice(0))
    return this.#waiting[0] && this.#write(this.#waiting[0])
  }

  async #write(recent: RecentTags): Promise<void> {
    const range = { firstToken: recent.firstToken, nextToken: recent.nextToken, level: 0 }
    const table = await this.#files.write(range, new Pace(this.#life, this.options.clock), writer =>
      writer.addRecent(recent)
    )
    if (this.#waiting[0] !== recent) return this.#files.remove([table])
    this.#waiting.shift()
    this.#tables.push(table)
    this.#wake()
  }

  #nextMerge(): Promise<void> | undefined {
    const durable = this.#tables.filter(table => table.nextToken <= this.#durableToken)
    for (let at = 0; at + TABLES_PER_MERGE <= durable.length; at++) {
      const tables = durable.slice(at, at + TABLES_PER_MERGE)
      const isOneLevel = tables.every(table => table.level === durable[at]!.level)
      if (isOneLevel && bytesOf(tables) <= TABLE_BYTES_MAX) return this.#merge(tables)
    }
    return undefined
  }

  async #merge(tables: readonly TagTable[]): Promise<void> {
    const { fs, directory, freeBytesMin } = this.options
    if ((await fs.freeBytes(directory)) - bytesOf(tables) < freeBytesMin)
      throw new Error(
        `merging its tables needs ${bytesOf(tables)} bytes on the disk of ${directory}: free some space`
      )
    const first = tables[0]!
    const last = tables.at(-1)!
    const range = { firstToken: first.firstToken, nextToken: last.nextToken, level: first.level + 1 }
    const merged = await this.#files.write(range, new Pace(this.#life, this.options.clock), writer =>
      writer.addMerged(tables)
    )
    if (!this.#tables.includes(first) || !this.#tables.includes(last)) return this.#files.remove([merged])
    await this.#files.remove(this.#tables.splice(this.#tables.indexOf(first), tables.length, merged))
  }

  #failed(error: unknown): void {
    if (error instanceof UnusableTableError && this.#tables.includes(error.table)) this.discard(error)
    else
      this.options.log.warn(
        { context: this.options.name, reason: reasonOf(error) },
        'the index of tags cannot be kept up to date, so searches get slower; the node tries again'
      )
  }
}

function bytesOf(tables: readonly TagTable[]): number {
  return tables.reduce((sum, table) => sum + table.bytes, 0)
}
