import {
  type AggregateKey,
  encodeAggregateFields,
  readAggregateKey,
  toClassicEvent,
  toDcbEvent,
  withInt64
} from '../../../wire/index.js'
import { isClassic, isTagged, withoutFormatByte, withoutTags } from './stored-event.js'

/** Protobuf tag of `Event.aggregate_sequence_number` (event.proto). */
const SEQUENCE_TAG = 24

/**
 * Converts a stored event of any form to an `Event` of event.proto. In a DCB context, the event's token serves as its sequence number. Tag
 * changes made after the append are ignored, so an event always belongs to the same aggregate.
 */
export function asClassicEvent(stored: Buffer, token: number): Buffer {
  if (isClassic(stored)) return stored
  const event = withoutFormatByte(stored)
  if (isTagged(stored)) return toClassicEvent(event, token)
  return readAggregateKey(event) === undefined ? event : withInt64(event, SEQUENCE_TAG, token)
}

/** Like `asClassicEvent`, but the caller chooses the aggregate, because an event can be tagged with several aggregates. */
export function asAggregateEvent(aggregate: AggregateKey, stored: Buffer, token: number): Buffer {
  const event = withoutFormatByte(stored)
  if (isTagged(stored)) return toClassicEvent(event, token, aggregate)
  if (readAggregateKey(event)?.id.equals(aggregate.id)) return asClassicEvent(stored, token)
  return Buffer.concat([event, encodeAggregateFields(aggregate, token)])
}

/** Converts a stored event of any form to an `Event` of dcb.proto. */
export function asDcbEvent(stored: Buffer): Buffer {
  return isTagged(stored) ? withoutTags(stored) : toDcbEvent(withoutFormatByte(stored))
}
