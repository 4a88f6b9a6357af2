import { FieldReader } from './field-reader.js'
import { checkMessage, WHOLE_EVENT } from './shape.js'

/** event.proto, `Event`: tags of the fields that the event store looks at. */
const TAGS = {
  aggregateIdentifier: 18,
  sequenceNumber: 24,
  aggregateType: 34,
  timestamp: 40,
  payload: 50,
  snapshot: 64
}
/** common.proto, `SerializedObject`. */
const PAYLOAD_TAGS = { type: 10, revision: 18 }

export interface EventHead {
  readonly aggregateIdentifier: string
  readonly sequenceNumber: number
  /** True for an event of an aggregate: its aggregate type is not empty. */
  readonly isDomainEvent: boolean
  readonly timestampMs: number
  readonly snapshot: boolean
}

/** Reads those fields of an `Event` that are needed to store it. Payload and metadata are skipped. */
export function scanEvent(event: Buffer): EventHead {
  return new EventScanner(event).read(0, event.length)
}

/** Like `scanEvent`, for many events in one buffer. `read` returns the same object each time, with new values, to save memory. */
export class EventScanner implements EventHead {
  aggregateIdentifier = ''
  sequenceNumber = 0
  isDomainEvent = false
  timestampMs = 0
  snapshot = false
  readonly #bytes: Buffer
  readonly #reader: FieldReader
  #identifierStart = 0
  #identifierEnd = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
    this.#reader = new FieldReader(bytes)
  }

  read(start: number, end: number): EventHead {
    const reader = this.#reader
    reader.moveTo(start, end)
    let identifierStart = 0
    let identifierEnd = 0
    this.sequenceNumber = 0
    this.isDomainEvent = false
    this.timestampMs = 0
    this.snapshot = false
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      switch (tag) {
        case TAGS.aggregateIdentifier:
          identifierStart = reader.bytes()
          identifierEnd = reader.position
          break
        case TAGS.sequenceNumber:
          this.sequenceNumber = reader.int64()
          break
        case TAGS.aggregateType:
          this.isDomainEvent = reader.bytes() < reader.position
          break
        case TAGS.timestamp:
          this.timestampMs = reader.int64()
          break
        case TAGS.snapshot:
          this.snapshot = reader.bool()
          break
        default:
          reader.skip(tag)
      }
    }
    this.#identify(identifierStart, identifierEnd)
    return this
  }

  /** Consecutive events often belong to one aggregate. Comparing bytes is cheaper than decoding the same text again. */
  #identify(start: number, end: number): void {
    const isSame = this.#isIdentifier(start, end)
    this.#identifierStart = start
    this.#identifierEnd = end
    if (!isSame) this.aggregateIdentifier = start === end ? '' : this.#bytes.toString('utf8', start, end)
  }

  #isIdentifier(start: number, end: number): boolean {
    const bytes = this.#bytes
    if (end - start !== this.#identifierEnd - this.#identifierStart) return false
    for (let i = end - 1, j = this.#identifierEnd - 1; i >= start; i--, j--) {
      if (bytes[i] !== bytes[j]) return false
    }
    return true
  }
}

/** Throws if clients could not decode one of the events: every client that reads the events of the context would stop there. */
export function checkEvents(events: readonly Buffer[]): void {
  for (const event of events) checkMessage(new FieldReader(event), WHOLE_EVENT)
}

export interface EventPayloadType {
  readonly type: string
  readonly revision: string
}

const NO_TYPE: EventPayloadType = { type: '', revision: '' }

export function scanEventPayloadType(event: Buffer): EventPayloadType {
  const reader = new FieldReader(event)
  let found = NO_TYPE
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === TAGS.payload) found = scanPayloadType(reader.message())
    else reader.skip(tag)
  }
  return found
}

function scanPayloadType(reader: FieldReader): EventPayloadType {
  let type = ''
  let revision = ''
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === PAYLOAD_TAGS.type) type = reader.string()
    else if (tag === PAYLOAD_TAGS.revision) revision = reader.string()
    else reader.skip(tag)
  }
  return { type, revision }
}

/** event.proto, `GetEventsRequest`: tag of `force_read_from_leader`. */
const FORCE_READ_FROM_LEADER = 56

/** Whether an event stream that begins with this `GetEventsRequest` is to be read from the leader. */
export function scanReadFromLeader(request: Buffer): boolean {
  const reader = new FieldReader(request)
  let isForced = false
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === FORCE_READ_FROM_LEADER) isForced = reader.bool()
    else reader.skip(tag)
  }
  return isForced
}
