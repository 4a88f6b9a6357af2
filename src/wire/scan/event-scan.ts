import { FieldReader } from './field-reader.js'
import { LastFields } from './last-fields.js'

/** Tags of the `Event` fields (event.proto) that the event store reads. */
const TAGS = {
  aggregateIdentifier: 18,
  sequenceNumber: 24,
  aggregateType: 34,
  timestamp: 40,
  payload: 50
}
/** Tags of `SerializedObject` (common.proto). */
const PAYLOAD_TAGS = { type: 10, revision: 18 }

/** The fields of an `Event` that the event store needs in order to store it. */
export interface ScannedEvent {
  readonly aggregateIdentifier: string
  readonly sequenceNumber: number
  /** Whether the event belongs to an aggregate, which is the case if its aggregate type is not empty. */
  readonly isDomainEvent: boolean
  readonly timestampMs: number
}

/** Reads the `ScannedEvent` of an encoded `Event`, skipping payload and metadata. Throws `MalformedMessageError`. */
export function scanEvent(event: Buffer): ScannedEvent {
  return new EventScanner(event).read(0, event.length)
}

/** Like `scanEvent`, for many events in one buffer. To avoid allocations, `read` updates and returns the same object each time. */
export class EventScanner implements ScannedEvent {
  aggregateIdentifier = ''
  sequenceNumber = 0
  isDomainEvent = false
  timestampMs = 0
  readonly #bytes: Buffer
  readonly #reader: FieldReader
  #identifierStart = 0
  #identifierEnd = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
    this.#reader = new FieldReader(bytes)
  }

  read(start: number, end: number): ScannedEvent {
    const reader = this.#reader
    reader.moveTo(start, end)
    let identifierStart = 0
    let identifierEnd = 0
    this.sequenceNumber = 0
    this.isDomainEvent = false
    this.timestampMs = 0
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
        default:
          reader.skip(tag)
      }
    }
    this.#identify(identifierStart, identifierEnd)
    return this
  }

  /** Consecutive events often belong to the same aggregate, and comparing bytes is cheaper than decoding the string again. */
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

export interface EventPayloadType {
  readonly type: string
  readonly revision: string
}

/** Reads the payload type and revision of an encoded `Event`. Both are empty if it has no payload. */
export function scanEventPayloadType(event: Buffer): EventPayloadType {
  const payload = new LastFields(new LastFields(event).bytes(TAGS.payload))
  return { type: payload.text(PAYLOAD_TAGS.type), revision: payload.text(PAYLOAD_TAGS.revision) }
}
