import {
  encodeKeyValuePair,
  readAggregateKey,
  TaggedTag,
  toClassicEvent,
  wrapMessage
} from '../../../src/wire/index.js'

export interface Tag {
  readonly key: Buffer
  readonly value: Buffer
}

/** One event of a context, in encoded form. */
export interface LogEvent {
  readonly token: number
  /** The API that the event was appended with. `bytes` is an `Event` of event.proto for `aggregate`, and of dcb.proto for `dcb`. */
  readonly api: 'aggregate' | 'dcb'
  readonly bytes: Buffer
  /** The current tags, as `sortTags` returns them. Undefined in a classic context. */
  readonly tags: readonly Tag[] | undefined
  /** The paths of the payload's fields that the source stores encrypted, if it reports any. `bytes` has them in clear. */
  readonly encrypted?: readonly string[] | undefined
}

/** The tokens `from` ≤ token < `to`. */
export interface TokenRange {
  readonly from: number
  readonly to: number
}

/** The events of a context on a server, or in a file. */
export interface EventLog {
  /** Identifies the log in messages, as in `context orders at node-1:8124`. */
  readonly name: string
  readonly isDcb: boolean
  /** What the log has had to assume about its source. */
  readonly warnings: readonly string[]
  /** Returns the tokens that the log has now. */
  range(): Promise<TokenRange>
  /** Yields every event in the range, in order and in non-empty batches of bounded size. Throws if one is missing. */
  read(range: TokenRange): AsyncIterable<readonly LogEvent[]>
  /** A faster `read` for checking sequence numbers. It may omit tags, and may present a tagged event as that of an aggregate. */
  skim(range: TokenRange): AsyncIterable<readonly LogEvent[]>
  /** Returns a token from which to search for the first event with a timestamp of at least `instantMs`. */
  seek(instantMs: number): Promise<number>
  /** Returns whether a copy should verify each batch against what it has just read, instead of reading this log again. */
  isCostlyToRead?(): Promise<boolean>
  /** Returns what else the user can do about an event that the target has refused. */
  adviseOnRefusal?(token: number): string
  /** Takes the place of the list of the events that differ. */
  describeDivergence?(): Promise<string>
}

export const BATCH_EVENTS_MAX = 2000
export const BATCH_BYTES_MAX = 1024 * 1024

/** Reads a log in batches of a size that the reader chooses. Close it after use. */
export class EventCursor {
  readonly #batches: AsyncIterator<readonly LogEvent[]>
  readonly #unread: LogEvent[] = []

  constructor(batches: AsyncIterable<readonly LogEvent[]>) {
    this.#batches = batches[Symbol.asyncIterator]()
  }

  /** Returns the next `count` events, which must exist. */
  async take(count: number): Promise<LogEvent[]> {
    while (this.#unread.length < count) this.#unread.push(...(await this.#batches.next()).value)
    return this.#unread.splice(0, count)
  }

  async close(): Promise<void> {
    await this.#batches.return?.()
  }
}

export async function readAll(log: EventLog, range: TokenRange): Promise<LogEvent[]> {
  const events: LogEvent[] = []
  for await (const batch of log.read(range)) events.push(...batch)
  return events
}

export function compareTags(one: Tag, other: Tag): number {
  return one.key.compare(other.key) || one.value.compare(other.value)
}

/** Sorts tags and removes duplicates, because they are a set that servers return in any order. */
export function sortTags(tags: readonly Tag[]): Tag[] {
  return [...tags]
    .sort(compareTags)
    .filter((tag, i, sorted) => i === 0 || compareTags(tag, sorted[i - 1]!) !== 0)
}

/** Encodes tags as the `tag` fields of a `TaggedEvent`. */
export function encodeTags(tags: readonly Tag[] = []): Buffer {
  return Buffer.concat(
    tags.map(({ key, value }) => wrapMessage(TaggedTag.tag >>> 3, encodeKeyValuePair(key, value)))
  )
}

/** Encodes an event of the DCB API as a `TaggedEvent`. */
export function encodeTaggedEvent({ bytes, tags }: LogEvent): Buffer {
  return Buffer.concat([wrapMessage(TaggedTag.event >>> 3, bytes), encodeTags(tags)])
}

/** Returns the event as the aggregate API presents it. */
export function classicView(event: LogEvent): Buffer {
  return event.api === 'aggregate' ? event.bytes : toClassicEvent(encodeTaggedEvent(event), event.token)
}

/** Returns the tags that a DCB context gives an event of the aggregate API. */
export function aggregateTags(bytes: Buffer): Tag[] {
  const aggregate = readAggregateKey(bytes)
  return aggregate === undefined ? [] : [{ key: aggregate.type, value: aggregate.id }]
}
