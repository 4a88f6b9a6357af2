import {
  defineEventTask,
  type EventCursor,
  type EventEncoder,
  type EventEncoding,
  type EventRun
} from '../../../storage/index.js'
import {
  MESSAGE_PREFIX_BYTES,
  type MessageBatch,
  releaseBatch,
  splitBatch
} from '../../../wire/grpc/index.js'
import {
  type AggregateKey,
  FieldReader,
  scanEventPayloadType,
  varintSize,
  writeVarint
} from '../../../wire/index.js'
import { asAggregateEvent, asClassicEvent, asDcbEvent, isClassic, isTagged } from '../append/stored-event.js'
import type { MatchedEvent } from '../tags/criteria.js'

/** How events become response messages. It is plain data, so that it can be sent to a read worker. */
export interface BatchFormat {
  /**
   * The form of each event: as it is `stored`, an `Event` of event.proto (`classic`) or of dcb.proto (`dcb`), or an `Event` of event.proto
   * that belongs to the given aggregate. The type and id are latin1 strings with one byte per character.
   */
  readonly view: 'stored' | 'classic' | 'dcb' | { readonly type: string; readonly id: string }
  /** Whether to wrap each event in an `EventWithToken`, which has the same fields as a `SequencedEvent`. */
  readonly withToken?: boolean
  /** The number of a field, at most 15, in which to wrap that `EventWithToken` in turn. */
  readonly field?: number
  readonly blacklist?: Blacklist | undefined
}

/** The payload types that a client has excluded from its stream. */
export interface Blacklist {
  /** See `payloadKey`. */
  readonly keys: ReadonlySet<string>
  /** After this many consecutive skipped events, one is sent anyway, so that the client's token advances. */
  readonly sendAfter: number
  /** The number of consecutive events that were skipped before this batch. */
  readonly skipped: number
}

/** Encoded events, ready for the transport. */
export interface EventBatch extends MessageBatch {
  /** The token after the last event that was read, even if that was skipped. If none was read: the run's first token, or else 0. */
  readonly nextToken: number
  /** The number of consecutive events that were skipped at the end. */
  readonly skipped: number
}

/** The format that `takeStoredEvents` decodes. */
export const STORED_FORMAT: BatchFormat = { view: 'stored', withToken: true }

/** Protobuf tags of `EventWithToken` (event.proto), and of `TaggedEvent.event` (dcb.proto). */
const TOKEN_TAG = 8
const EVENT_TAG = 18
const TAGGED_EVENT_TAG = 10
const LENGTH_DELIMITED = 2

/** Reads events and encodes them as a batch. */
export const eventBatchTask = defineEventTask('events', (format: BatchFormat) => new BatchEncoder(format))

export function batchEncoding(format: BatchFormat): EventEncoding<BatchFormat, EventBatch> {
  return { task: eventBatchTask, format }
}

/** Returns the format for the events of one aggregate in a DCB context. */
export function aggregateFormat({ type, id }: AggregateKey): BatchFormat {
  return { view: { type: type.toString('latin1'), id: id.toString('latin1') } }
}

export function payloadKey(type: string, revision: string): string {
  return `${type}\n${revision}`
}

/** Returns whether to skip an `Event` of event.proto that follows `skipped` skipped events. */
export function isSkipped(blacklist: Blacklist, event: Buffer, skipped = blacklist.skipped): boolean {
  const { type, revision } = scanEventPayloadType(event)
  return skipped < blacklist.sendAfter && blacklist.keys.has(payloadKey(type, revision))
}

/** Encodes consecutive events that are already in memory. */
export function encodeRun(format: BatchFormat, { firstToken, events }: EventRun): EventBatch {
  // An empty run has a position too. Its reader needs it to get past events that retention has deleted.
  const encoder = new BatchEncoder(format, firstToken)
  for (const [i, event] of events.entries()) encoder.add(firstToken + i, event, 0, event.length)
  return encoder.finish()
}

/** Like `encodeRun`, for events with any tokens. */
export function encodeMatches(format: BatchFormat, matches: readonly MatchedEvent[]): EventBatch {
  const encoder = new BatchEncoder(format)
  for (const { token, event } of matches) encoder.add(token, event, 0, event.length)
  return encoder.finish()
}

/** Returns a batch without events. Readers yield one before a large event, so that their caller can wait for memory. */
export function emptyBatch(): EventBatch {
  return encodeMatches(STORED_FORMAT, [])
}

/** Returns the messages of a batch, and releases the batch. */
export function takeMessages(batch: MessageBatch): Buffer[] {
  const messages = splitBatch(batch)
  releaseBatch(batch)
  return messages
}

/** Returns the events of a batch in `STORED_FORMAT`, and releases the batch. */
export function takeStoredEvents(batch: MessageBatch): MatchedEvent[] {
  return takeMessages(batch).map(message => {
    const reader = new FieldReader(message)
    const token = message[0] === TOKEN_TAG && reader.find(TOKEN_TAG) ? reader.int64() : 0
    reader.find(EVENT_TAG)
    return { token, event: reader.view() }
  })
}

/** Like `cursor.next`, but a read worker reads and verifies the events if it can. A run from a worker has about 256 KiB at most. */
export async function readRun(cursor: EventCursor, countMax: number, bytesMax: number): Promise<EventRun> {
  const { token: firstToken } = cursor
  const limits = { jobCountMax: countMax, countMax, bytesMax }
  const run = await cursor.nextEncoded(batchEncoding({ view: 'stored' }), limits)
  return 'events' in run ? run : { firstToken, events: takeMessages(run) }
}

/** Measures all events first, so that it can write them into one buffer of the exact size. Most events need no object of their own. */
class BatchEncoder implements EventEncoder<EventBatch> {
  readonly #sources: Buffer[] = []
  /** The token, start and end of each event in `#sources`. */
  readonly #numbers: number[] = []
  readonly #aggregate: AggregateKey | undefined
  #bytes = 0
  #nextToken: number
  #skipped: number

  constructor(
    private readonly format: BatchFormat,
    firstToken = 0
  ) {
    const { view, blacklist } = format
    if (typeof view === 'object')
      this.#aggregate = { type: Buffer.from(view.type, 'latin1'), id: Buffer.from(view.id, 'latin1') }
    this.#nextToken = firstToken
    this.#skipped = blacklist?.skipped ?? 0
  }

  add(token: number, bytes: Buffer, start: number, end: number): void {
    const { view } = this.format
    this.#nextToken = token + 1
    if (view === 'stored' || (view === 'classic' && isClassic(bytes, start, end)))
      this.#push(token, bytes, start, end)
    else if (view !== 'dcb' || !this.#pushWithoutTags(token, bytes, start, end)) {
      const event = this.#convert(token, bytes.subarray(start, end))
      this.#push(token, event, 0, event.length)
    }
  }

  finish(): EventBatch {
    const { withToken, field } = this.format
    const numbers = this.#numbers
    const bytes = Buffer.allocUnsafe(this.#bytes)
    let at = 0
    for (let i = 0; i < this.#sources.length; i++) {
      const token = numbers[3 * i]!
      const start = numbers[3 * i + 1]!
      const length = numbers[3 * i + 2]! - start
      bytes[at] = 0
      at = bytes.writeUInt32BE(this.#messageBytes(token, length), at + 1)
      if (field !== undefined)
        at = writeHead(bytes, (field << 3) | LENGTH_DELIMITED, withTokenBytes(token, length), at)
      if (withToken && token !== 0) at = writeHead(bytes, TOKEN_TAG, token, at)
      if (withToken) at = writeHead(bytes, EVENT_TAG, length, at)
      const source = this.#sources[i]!
      bytes.set(
        length === source.length ? source : new Uint8Array(source.buffer, source.byteOffset + start, length),
        at
      )
      at += length
    }
    return { bytes, count: this.#sources.length, nextToken: this.#nextToken, skipped: this.#skipped }
  }

  #convert(token: number, stored: Buffer): Buffer {
    if (this.#aggregate !== undefined) return asAggregateEvent(this.#aggregate, stored, token)
    return this.format.view === 'dcb' ? asDcbEvent(stored) : asClassicEvent(stored, token)
  }

  /** The fast path of `asDcbEvent`. Returns false unless the event is tagged, and has exactly one `event` field. */
  #pushWithoutTags(token: number, bytes: Buffer, start: number, end: number): boolean {
    if (!isTagged(bytes, start, end)) return false
    const reader = new FieldReader(bytes, start + 1, end)
    if (!reader.find(TAGGED_EVENT_TAG)) return false
    const eventStart = reader.bytes()
    const eventEnd = reader.position
    if (reader.find(TAGGED_EVENT_TAG)) return false
    this.#push(token, bytes, eventStart, eventEnd)
    return true
  }

  #push(token: number, bytes: Buffer, start: number, end: number): void {
    const { blacklist } = this.format
    if (blacklist !== undefined && isSkipped(blacklist, bytes.subarray(start, end), this.#skipped)) {
      this.#skipped++
      return
    }
    this.#skipped = 0
    this.#sources.push(bytes)
    this.#numbers.push(token, start, end)
    this.#bytes += MESSAGE_PREFIX_BYTES + this.#messageBytes(token, end - start)
  }

  #messageBytes(token: number, eventBytes: number): number {
    const { withToken, field } = this.format
    if (!withToken) return eventBytes
    const bytes = withTokenBytes(token, eventBytes)
    return field === undefined ? bytes : 1 + varintSize(bytes) + bytes
  }
}

function withTokenBytes(token: number, eventBytes: number): number {
  return (token === 0 ? 0 : 1 + varintSize(token)) + 1 + varintSize(eventBytes) + eventBytes
}

/** Writes a one-byte tag and a varint, and returns the offset after them. */
export function writeHead(bytes: Buffer, tag: number, value: number, at: number): number {
  bytes[at] = tag
  return writeVarint(bytes, value, at + 1)
}
