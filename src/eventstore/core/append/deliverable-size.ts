import {
  type AggregateKey,
  messageSchema,
  ServerError,
  taggedAggregateKeys,
  toClassicEvent,
  toDcbEvent,
  validateMessage
} from '../../../wire/index.js'
import { validateClassicEvent } from './event-validation.js'
import { asAggregateEvent } from './event-views.js'
import { encodeWithEmptyTags, withoutFormatByte } from './stored-event.js'

/**
 * The most bytes that delivery adds to an event. A persistent stream has the largest envelope, 21 bytes. The token takes five bytes for the
 * first 2^35 events, and a DCB context also sets it as the sequence number.
 */
export const DELIVERY_BYTES_MAX = 32

/** A translation has at most this many times the size of the original, plus a few fields. An empty metadata entry grows the most. */
const GROWTH_FACTOR_MAX = 4
const GROWTH_BYTES_MAX = 64

const DCB_EVENT = messageSchema('event.dcb.Event')

/**
 * The size of each kind of message after translation for the other client API. Any context can become a DCB context later. A message is
 * validated first, because translating one with a million fields is expensive.
 */
const TRANSLATED_BYTES = {
  /** An `Event` of event.proto. */
  classicEvent(event: Buffer) {
    validateClassicEvent(event)
    return toDcbEvent(event).length
  },
  /** A `TaggedEvent` in stored form, which the caller has validated. */
  taggedEvent(stored: Buffer) {
    const tagged = withoutFormatByte(stored)
    return toClassicEvent(tagged, 0, longestKey(tagged)).length
  },
  /** An `Event` of dcb.proto. */
  dcbEvent(event: Buffer) {
    validateMessage(event, DCB_EVENT)
    return toClassicEvent(withoutFormatByte(encodeWithEmptyTags(event)), 0).length
  },
  /** A snapshot of either API. Snapshots are never translated. */
  snapshot: () => 0
}

/**
 * Throws AXONIQ-2001 unless every form in which readers get the event or snapshot fits in a message. Otherwise it would permanently block
 * every stream that reached it. Assumes that readers use the same message size limit as this server.
 */
export function checkDeliverableSize(
  kind: keyof typeof TRANSLATED_BYTES,
  message: Buffer,
  messageBytesMax: number
): void {
  if (isFarBelow(messageBytesMax, message.length)) return
  checkSize(message.length, 'this one has', messageBytesMax)
  checkSize(
    TRANSLATED_BYTES[kind](message),
    'translated between the classic and the DCB API, this one has',
    messageBytesMax
  )
}

/** Like `checkDeliverableSize`, for a stored event and an `AddTagsRequest`. An aggregate read copies the tag that it matched into the event. */
export function checkDeliverableWithTags(stored: Buffer, request: Buffer, messageBytesMax: number): void {
  if (isFarBelow(messageBytesMax, stored.length + request.length)) return
  const aggregate = longestKey(request)
  if (aggregate === undefined) return
  const { length } = asAggregateEvent(aggregate, stored, 0)
  checkSize(length, 'with the new tag as its aggregate, this one has', messageBytesMax)
}

function isFarBelow(messageBytesMax: number, bytes: number): boolean {
  return GROWTH_FACTOR_MAX * bytes + GROWTH_BYTES_MAX + DELIVERY_BYTES_MAX <= messageBytesMax
}

function longestKey(tagged: Buffer): AggregateKey | undefined {
  const bytesOf = ({ type, id }: AggregateKey) => type.length + id.length
  return taggedAggregateKeys(tagged).sort((a, b) => bytesOf(b) - bytesOf(a))[0]
}

function checkSize(bytes: number, subject: string, messageBytesMax: number): void {
  const bytesMax = messageBytesMax - DELIVERY_BYTES_MAX
  if (bytes <= bytesMax) return
  throw new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${bytesMax} bytes, but ${subject} ${bytes}. Together with its token, it would exceed the message size that readers accept (axoniq.axonserver.max-message-size)`
  )
}
