import { ClassicTag, DcbTag, deriveAggregateKey, PayloadTag, TaggedTag } from './event-translation.js'
import type { SerializedObject } from './generated/common.js'
import type { Event } from './generated/event.js'
import { readRepeated } from './scan/field-reader.js'
import { LastFields } from './scan/last-fields.js'
import { ENTRY_TAGS } from './scan/map-entries.js'
import { readMap, readTypedMap, type TypedValue } from './scan/typed-values.js'

/** The decoded content of a stored event. Classic and DCB events both use this representation. */
export interface EventContent {
  readonly event: Omit<Event, 'metaData' | 'snapshot'>
  /** Decodes the metadata. See `readMap` for `entriesMax`. */
  metaData(entriesMax?: number): Map<string, TypedValue>
  /** The tags, each as `key=value`. */
  readonly tags: readonly string[]
  /** Whether the event was appended through the DCB API. Undefined if that is not known. */
  readonly isDcbEvent: boolean | undefined
}

/**
 * Decodes a stored event. It has one of three forms: a plain `Event`, a 0 byte followed by a `TaggedEvent`, or a 1 byte followed by an
 * `Event`. For the two prefixed forms, `token` is reported as the sequence number. Throws `MalformedMessageError`.
 *
 * The generated decoders are not used, because they create an object for every occurrence of a field. Earlier releases stored events in
 * which a field occurs millions of times.
 */
export function readEventContent(stored: Buffer, token = 0): EventContent {
  if (stored[0] === 0) return readTagged(stored.subarray(1), token)
  const isPositioned = stored[0] === 1
  const bytes = isPositioned ? stored.subarray(1) : stored
  const fields = new LastFields(bytes)
  const aggregateType = fields.text(ClassicTag.type)
  const aggregateIdentifier = fields.text(ClassicTag.aggregateId)
  const hasAggregate = aggregateType !== ''
  return {
    event: {
      messageIdentifier: fields.text(ClassicTag.id),
      aggregateIdentifier,
      aggregateSequenceNumber: isPositioned && hasAggregate ? token : fields.int64(ClassicTag.sequence),
      aggregateType,
      timestamp: fields.int64(ClassicTag.timestamp),
      payload: fields.has(ClassicTag.payload) ? readPayload(fields.bytes(ClassicTag.payload)) : undefined
    },
    metaData: entriesMax => readTypedMap(bytes, ClassicTag.metaData >>> 3, entriesMax),
    tags: hasAggregate ? [`${aggregateType}=${aggregateIdentifier}`] : [],
    isDcbEvent: false
  }
}

/** Decodes a `Tag` and formats it as `key=value`. */
export function readTagText(tag: Buffer): string {
  const fields = new LastFields(tag)
  return `${fields.text(ENTRY_TAGS.key)}=${fields.text(ENTRY_TAGS.value)}`
}

/** Decodes a `SerializedObject`. Its `data` is a view of `payload`. */
export function readPayload(payload: Buffer): SerializedObject {
  const fields = new LastFields(payload)
  return {
    type: fields.text(PayloadTag.type),
    revision: fields.text(PayloadTag.revision),
    data: fields.bytes(PayloadTag.data)
  }
}

function readTagged(tagged: Buffer, token: number): EventContent {
  const aggregate = deriveAggregateKey(tagged)
  const outer = new LastFields(tagged)
  const event = outer.bytes(TaggedTag.event)
  const fields = new LastFields(event)
  const payload = {
    type: fields.text(DcbTag.name),
    revision: fields.text(DcbTag.version),
    data: fields.bytes(DcbTag.payload)
  }
  return {
    event: {
      messageIdentifier: fields.text(DcbTag.id),
      aggregateIdentifier: aggregate?.id.toString() ?? '',
      aggregateSequenceNumber: aggregate === undefined ? 0 : token,
      aggregateType: aggregate?.type.toString() ?? '',
      timestamp: fields.int64(DcbTag.timestamp),
      payload: outer.has(TaggedTag.event) ? payload : undefined
    },
    metaData: entriesMax =>
      readMap(event, DcbTag.metaData >>> 3, (start, end) => event.toString('utf8', start, end), entriesMax),
    tags: readRepeated(tagged, TaggedTag.tag >>> 3).map(readTagText),
    isDcbEvent: true
  }
}
