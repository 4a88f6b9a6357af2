import {
  type AggregateKey,
  encodeAggregateFields,
  readAggregateKey,
  toClassicEvent,
  toDcbEvent,
  withInt64
} from '../../../wire/index.js'
import { isClassic, isTagged, withoutMark, withoutTags } from './stored-event.js'

/** event.proto: protobuf tag of `Event.aggregate_sequence_number`. */
const SEQUENCE_TAG = 24

/**
 * Any stored event as an `Event` of event.proto. One that a DCB context has stored shows its token as its sequence number. Later changes
 * of tags do not count, so an event always has the same aggregate.
 */
export function asClassicEvent(stored: Buffer, token: number): Buffer {
  if (isClassic(stored)) return stored
  const event = withoutMark(stored)
  if (isTagged(stored)) return toClassicEvent(event, token)
  return readAggregateKey(event) === undefined ? event : withInt64(event, SEQUENCE_TAG, token)
}

/** Like `asClassicEvent`, for an event that was found by the tag of this aggregate. It may have the tags of others too. */
export function asEventOf(aggregate: AggregateKey, stored: Buffer, token: number): Buffer {
  const event = withoutMark(stored)
  if (isTagged(stored)) return toClassicEvent(event, token, aggregate)
  if (readAggregateKey(event)?.id.equals(aggregate.id)) return asClassicEvent(stored, token)
  return Buffer.concat([event, encodeAggregateFields(aggregate, token)])
}

/** Any stored event as an `Event` of dcb.proto. */
export function asDcbEvent(stored: Buffer): Buffer {
  return isTagged(stored) ? withoutTags(stored) : toDcbEvent(withoutMark(stored))
}
