import {
  encodeEventFrames,
  FRAME_HEADER_BYTES,
  iterateEvents,
  type LostFrames,
  type TransactionRecord
} from '../../storage/index.js'
import { ServerError, withInt64, wrapMessage } from '../../wire/index.js'
import { encodeWithEmptyTags } from './append/stored-event.js'

/** The aggregate and sequence number of a lost event. */
export interface LostEventIdentity {
  readonly aggregateId: string
  readonly sequenceNumber: number
  /** The file position at which the index expects the event's frame. Absent if the event is not indexed. */
  readonly position?: number
}

/** The payload type that tells clients that an event was deleted. Placeholders use it too, so clients treat lost events as deleted. */
const EMPTY = Buffer.from('empty')
// The field numbers below are those of `Event` in event.proto and dcb.proto.
const EMPTY_PAYLOAD = wrapMessage(6, wrapMessage(1, EMPTY))
const EMPTY_NAME = wrapMessage(3, EMPTY)
/** An event belongs to an aggregate only if it has an aggregate type. */
const LOST_TYPE = wrapMessage(4, Buffer.from('lost'))
/** Byte patterns that identify a short placeholder, which has no space for an event identifier. */
const SHORT_WITH_AGGREGATE = Buffer.concat([LOST_TYPE, EMPTY_PAYLOAD])
const SHORT_WITHOUT_AGGREGATE = [EMPTY_PAYLOAD, encodeWithEmptyTags(EMPTY_NAME)]
/** Protobuf tag of the unused field 15. The field's length is encoded in five bytes, so it can pad any gap of six bytes or more. */
const PADDING_TAG = 0x7a
const PADDING_BYTES_MIN = 6

/**
 * Builds placeholder frames with the same count and total length as the lost frames, so that the positions of all other events stay valid.
 * Each of the `identities` gets one placeholder, which is put at the event's original position if that is known. The remaining placeholders
 * belong to no aggregate. Throws AXONIQ-9000 if the placeholders do not fit.
 */
export function placeholderFrames(
  lost: LostFrames,
  identities: readonly LostEventIdentity[],
  isDcb: boolean
): Buffer {
  const events: Buffer[] = []
  const encode = (identity?: LostEventIdentity) =>
    encodings(lost, lost.firstToken + events.length, identity, isDcb)
  const fixed = identities.filter(({ position }) => position !== undefined)
  const free: (LostEventIdentity | undefined)[] = identities.filter(({ position }) => position === undefined)
  free.length = lost.count - fixed.length
  // Reversed so that `pop` can be used instead of `shift`, because a whole file may have millions of events.
  free.reverse()
  let position = lost.position
  // Frames with a known position divide the space into ranges, and each such frame starts a range. The other frames go wherever they fit.
  for (let i = -1; i < fixed.length; i++) {
    const end = fixed[i + 1]?.position ?? lost.position + lost.length
    if (i < 0 && end === position) continue
    let identity = i < 0 ? free.pop() : fixed[i]
    for (; free.length > 0; identity = free.pop()) {
      const availableBytes = end - position - 2 * FRAME_HEADER_BYTES - PADDING_BYTES_MIN
      const next = encode(free.at(-1))
      const event = encode(identity).find((one, size) => one.length + next[size]!.length <= availableBytes)
      if (event === undefined) break
      events.push(event)
      position += FRAME_HEADER_BYTES + event.length
    }
    events.push(padded(encode(identity), end - position - FRAME_HEADER_BYTES, lost))
    position = end
  }
  if (events.length !== lost.count) throw placeholdersDoNotFit(lost)
  return encodeEventFrames(events)
}

/** Returns the tokens of the placeholders in a record. */
export function findPlaceholderTokens({
  firstToken,
  events
}: Pick<TransactionRecord, 'firstToken' | 'events'>): number[] {
  if (!events.includes(EMPTY)) return []
  return [...iterateEvents(events)].flatMap((event, i) =>
    isPlaceholder(event, firstToken + i) ? firstToken + i : []
  )
}

/** Returns whether an event is a placeholder, based on its first bytes. A client event with the same bytes also matches. */
export function isPlaceholder(event: Buffer, token: number): boolean {
  return (
    event.includes(placeholderId(token)) ||
    event.includes(SHORT_WITH_AGGREGATE) ||
    SHORT_WITHOUT_AGGREGATE.some(short => short.equals(event.subarray(0, short.length)))
  )
}

function placeholderId(token: number): Buffer {
  return wrapMessage(1, Buffer.from(`lost-${token}`))
}

/** Returns two encodings of a placeholder: the full one, and the shortest valid one. */
function encodings(
  { storedAtMs }: LostFrames,
  token: number,
  identity: LostEventIdentity | undefined,
  isDcb: boolean
) {
  const id = placeholderId(token)
  if (isDcb && identity === undefined)
    return [withInt64(Buffer.concat([id, EMPTY_NAME]), 2 << 3, storedAtMs), EMPTY_NAME].map(
      encodeWithEmptyTags
    )
  const aggregate = identity && [
    withInt64(wrapMessage(2, Buffer.from(identity.aggregateId)), 3 << 3, identity.sequenceNumber),
    LOST_TYPE
  ]
  const shortest = Buffer.concat([...(aggregate ?? []), EMPTY_PAYLOAD])
  return [withInt64(Buffer.concat([id, shortest]), 5 << 3, storedAtMs), shortest]
}

function padded(choices: readonly Buffer[], length: number, lost: LostFrames): Buffer {
  const event = choices.find(one => one.length === length || one.length + PADDING_BYTES_MIN <= length)
  if (event === undefined) throw placeholdersDoNotFit(lost)
  if (event.length === length) return event
  const bytes = Buffer.concat([event, Buffer.of(PADDING_TAG)], length)
  const paddingBytes = length - event.length - PADDING_BYTES_MIN
  for (let i = 0; i < 5; i++)
    bytes[event.length + 1 + i] = ((paddingBytes >>> (7 * i)) & 0x7f) | (i < 4 ? 0x80 : 0)
  return bytes
}

function placeholdersDoNotFit({ firstToken, count }: LostFrames): ServerError {
  return new ServerError(
    'AXONIQ-9000',
    `Placeholders do not fit in the space of events ${firstToken} to ${firstToken + count - 1}. Nothing was changed. Repair these events from a backup`
  )
}
