import { isUtf8 } from 'node:buffer'
import { doubleText } from './scan/double-text.js'
import { embeddedMessage } from './scan/embedded-message.js'
import { FieldReader } from './scan/field-reader.js'
import { int64Fields, wrapMessage } from './scan/splice.js'
import { readTypedMap, type TypedValue } from './scan/typed-values.js'

/** Field numbers of `Event` in event.proto, `SerializedObject`, and `Event` and `TaggedEvent` in dcb.proto. */
const Classic = {
  id: 1,
  aggregateId: 2,
  sequence: 3,
  type: 4,
  timestamp: 5,
  payload: 6,
  metaData: 7
} as const
const Payload = { type: 1, revision: 2, data: 3 } as const
const Dcb = { id: 1, timestamp: 2, name: 3, version: 4, payload: 5, metaData: 6 } as const
const Tagged = { event: 1, tag: 2 } as const
/** Of a `Tag`, and of an entry of a map. */
const Pair = { key: 1, value: 2 } as const
const TEXT_VALUE = 1
const LENGTH_DELIMITED = 2

/** Axon Framework 5 fails on an empty version (AxonFramework#4625). This is its default. */
const DEFAULT_VERSION = Buffer.from('0.0.1')
const EMPTY: Buffer = Buffer.alloc(0)

/** The aggregate of an event, as UTF-8. */
export interface AggregateName {
  readonly type: Buffer
  readonly id: Buffer
}

/** Turns an `Event` of event.proto into one of dcb.proto. Values of metadata become text, and those without a value are left out. */
export function toDcbEvent(event: Buffer): Buffer {
  const payload = embeddedMessage(event, Classic.payload) ?? EMPTY
  const revision = lastValue(payload, Payload.revision)
  const metaData = [...readTypedMap(event, Classic.metaData)].filter(([, value]) => value !== null)
  return Buffer.concat([
    wrapMessage(Dcb.id, lastValue(event, Classic.id)),
    int64Fields([lastNumber(event, Classic.timestamp)], Dcb.timestamp),
    wrapMessage(Dcb.name, lastValue(payload, Payload.type)),
    wrapMessage(Dcb.version, revision.length > 0 ? revision : DEFAULT_VERSION),
    wrapMessage(Dcb.payload, lastValue(payload, Payload.data)),
    ...metaData.map(([key, value]) => wrapMessage(Dcb.metaData, encodePair(Buffer.from(key), textOf(value))))
  ])
}

/**
 * Turns a `TaggedEvent` into an `Event` of event.proto. Its aggregate is the first of its tags in the order of bytes, so that a key that is
 * the name of a class wins over one in lower case. With `aggregate`, it is that one.
 */
export function toClassicEvent(
  tagged: Buffer,
  sequenceNumber: number,
  aggregate = firstAggregate(tagged)
): Buffer {
  const event = embeddedMessage(tagged, Tagged.event) ?? EMPTY
  const payload = Buffer.concat([
    wrapMessage(Payload.type, lastValue(event, Dcb.name)),
    wrapMessage(Payload.revision, lastValue(event, Dcb.version)),
    wrapMessage(Payload.data, lastValue(event, Dcb.payload))
  ])
  return Buffer.concat([
    wrapMessage(Classic.id, lastValue(event, Dcb.id)),
    aggregate === undefined ? EMPTY : aggregateFields(aggregate, sequenceNumber),
    int64Fields([lastNumber(event, Dcb.timestamp)], Classic.timestamp),
    wrapMessage(Classic.payload, payload),
    ...values(event, Dcb.metaData).map(entry =>
      wrapMessage(
        Classic.metaData,
        encodePair(lastValue(entry, Pair.key), wrapMessage(TEXT_VALUE, lastValue(entry, Pair.value)))
      )
    )
  ])
}

/** The fields of an `Event` of event.proto that name its aggregate. Behind an event, they replace those that it has. */
export function aggregateFields({ type, id }: AggregateName, sequenceNumber: number): Buffer {
  return Buffer.concat([
    wrapMessage(Classic.aggregateId, id),
    int64Fields([sequenceNumber], Classic.sequence),
    wrapMessage(Classic.type, type)
  ])
}

/** The aggregate of an `Event` of event.proto; undefined when it has none. */
export function aggregateOf(event: Buffer): AggregateName | undefined {
  const type = lastValue(event, Classic.type)
  return type.length === 0 ? undefined : { type, id: lastValue(event, Classic.aggregateId) }
}

/** The type of the payload of an `Event` of event.proto, as UTF-8. */
export function payloadTypeOf(event: Buffer): Buffer {
  return lastValue(embeddedMessage(event, Classic.payload) ?? EMPTY, Payload.type)
}

/** An encoded `Tag`, or an entry of a map. */
export function encodePair(key: Buffer, value: Buffer): Buffer {
  return Buffer.concat([wrapMessage(Pair.key, key), wrapMessage(Pair.value, value)])
}

/** Whether the key of a tag can be sent as the type of an aggregate, which is a text and not empty. */
export function isAggregateType(key: Buffer): boolean {
  return key.length > 0 && isUtf8(key)
}

/** The aggregate as which a `TaggedEvent` is shown; undefined when none of its tags is text. */
export function firstAggregate(tagged: Buffer): AggregateName | undefined {
  return values(tagged, Tagged.tag)
    .map(tag => ({ type: lastValue(tag, Pair.key), id: lastValue(tag, Pair.value) }))
    .filter(({ type, id }) => isAggregateType(type) && isUtf8(id))
    .sort((a, b) => a.type.compare(b.type) || a.id.compare(b.id))[0]
}

function values(message: Buffer, field: number): Buffer[] {
  const reader = new FieldReader(message)
  const found: Buffer[] = []
  while (reader.find((field << 3) | LENGTH_DELIMITED)) found.push(reader.view())
  return found
}

function lastValue(message: Buffer, field: number): Buffer {
  return values(message, field).at(-1) ?? EMPTY
}

function lastNumber(message: Buffer, field: number): number {
  const reader = new FieldReader(message)
  let value = 0
  while (reader.find(field << 3)) value = reader.int64()
  return value
}

function textOf(value: TypedValue): Buffer {
  return Buffer.from(typeof value === 'number' ? doubleText(value) : String(value))
}
