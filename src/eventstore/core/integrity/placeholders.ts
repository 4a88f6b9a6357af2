import {
  encodeEventFrames,
  FRAME_HEADER_BYTES,
  iterateEvents,
  type LostFrames,
  type TransactionRecord
} from '../../../storage/index.js'
import { ServerError, withInt64, wrapMessage } from '../../../wire/index.js'
import { storeWithoutTags } from '../append/stored-event.js'

/** The place of a lost event in its aggregate. */
export interface LostIdentity {
  readonly aggregateId: string
  readonly sequenceNumber: number
  /** The byte of the file at which the index expects its frame; absent when no index has the event. */
  readonly position?: number
}

/** Clients know a deleted event by this payload type, and a lost one is no different to them. */
const EMPTY = Buffer.from('empty')
// Field numbers are those of `Event` in event.proto and dcb.proto.
const EMPTY_PAYLOAD = wrapMessage(6, wrapMessage(1, EMPTY))
const EMPTY_NAME = wrapMessage(3, EMPTY)
/** Only an event with an aggregate type counts as one of an aggregate. */
const LOST_TYPE = wrapMessage(4, Buffer.from('lost'))
/** What marks a placeholder that has no room for its identifier. */
const SHORT_OF_AGGREGATE = Buffer.concat([LOST_TYPE, EMPTY_PAYLOAD])
const SHORT_WITHOUT_AGGREGATE = [EMPTY_PAYLOAD, storeWithoutTags(EMPTY_NAME)]
/** An unknown field, number 15, whose length takes five bytes. So it can fill any gap of six bytes or more. */
const PADDING_TAG = 0x7a
const PADDING_BYTES_MIN = 6

/**
 * Frames that take the place of lost ones: as many and as long, so that the positions of all other events stay valid. Each identity gets
 * one, at its position if it has one. The others belong to no aggregate.
 */
export function placeholderFrames(
  lost: LostFrames,
  identities: readonly LostIdentity[],
  isDcb: boolean
): Buffer {
  const events: Buffer[] = []
  const encode = (identity?: LostIdentity) =>
    encodings(lost, lost.firstToken + events.length, identity, isDcb)
  const fixed = identities.filter(({ position }) => position !== undefined)
  const free: (LostIdentity | undefined)[] = identities.filter(({ position }) => position === undefined)
  free.length = lost.count - fixed.length
  // They are taken from the end, because a whole file may have millions.
  free.reverse()
  let position = lost.position
  // Each stretch begins with a fixed frame, except the first. Free frames go wherever there is room.
  for (let i = -1; i < fixed.length; i++) {
    const end = fixed[i + 1]?.position ?? lost.position + lost.length
    if (i < 0 && end === position) continue
    let identity = i < 0 ? free.pop() : fixed[i]
    for (; free.length > 0; identity = free.pop()) {
      const room = end - position - 2 * FRAME_HEADER_BYTES - PADDING_BYTES_MIN
      const next = encode(free.at(-1))
      const event = encode(identity).find((one, size) => one.length + next[size]!.length <= room)
      if (event === undefined) break
      events.push(event)
      position += FRAME_HEADER_BYTES + event.length
    }
    events.push(padded(encode(identity), end - position - FRAME_HEADER_BYTES, lost))
    position = end
  }
  if (events.length !== lost.count) throw noRoom(lost)
  return encodeEventFrames(events)
}

/** Returns the tokens of the placeholders among the frames of a record. */
export function placeholdersIn({
  firstToken,
  events
}: Pick<TransactionRecord, 'firstToken' | 'events'>): number[] {
  if (!events.includes(EMPTY)) return []
  return [...iterateEvents(events)].flatMap((event, i) =>
    isPlaceholder(event, firstToken + i) ? firstToken + i : []
  )
}

/** The beginning of the event is enough. A client's event that looks the same counts too. */
export function isPlaceholder(event: Buffer, token: number): boolean {
  return (
    event.includes(identifierOf(token)) ||
    event.includes(SHORT_OF_AGGREGATE) ||
    SHORT_WITHOUT_AGGREGATE.some(short => short.equals(event.subarray(0, short.length)))
  )
}

function identifierOf(token: number): Buffer {
  return wrapMessage(1, Buffer.from(`lost-${token}`))
}

/** The complete placeholder, and the shortest that serves. */
function encodings(
  { storedAtMs }: LostFrames,
  token: number,
  identity: LostIdentity | undefined,
  isDcb: boolean
) {
  const id = identifierOf(token)
  if (isDcb && identity === undefined)
    return [withInt64(Buffer.concat([id, EMPTY_NAME]), 2 << 3, storedAtMs), EMPTY_NAME].map(storeWithoutTags)
  const aggregate = identity && [
    withInt64(wrapMessage(2, Buffer.from(identity.aggregateId)), 3 << 3, identity.sequenceNumber),
    LOST_TYPE
  ]
  const shortest = Buffer.concat([...(aggregate ?? []), EMPTY_PAYLOAD])
  return [withInt64(Buffer.concat([id, shortest]), 5 << 3, storedAtMs), shortest]
}

function padded(choices: readonly Buffer[], length: number, lost: LostFrames): Buffer {
  const event = choices.find(one => one.length === length || one.length + PADDING_BYTES_MIN <= length)
  if (event === undefined) throw noRoom(lost)
  if (event.length === length) return event
  const bytes = Buffer.concat([event, Buffer.of(PADDING_TAG)], length)
  const paddingBytes = length - event.length - PADDING_BYTES_MIN
  for (let i = 0; i < 5; i++)
    bytes[event.length + 1 + i] = ((paddingBytes >>> (7 * i)) & 0x7f) | (i < 4 ? 0x80 : 0)
  return bytes
}

function noRoom({ firstToken, count }: LostFrames): ServerError {
  return new ServerError(
    'AXONIQ-9000',
    `Nothing was changed, because placeholders do not fit where the events ${firstToken} to ${firstToken + count - 1} were: repair them from a backup`
  )
}
