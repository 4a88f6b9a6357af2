import { varintSize, writeVarint } from './varint.js'

/** Tags from persistent-streams.proto, where a `StreamSignal` contains a `PersistentStreamEvent`, which contains an `EventWithToken`. */
const TAGS = { segment: 8, streamEvent: 18, withToken: 10, replay: 16, token: 8, event: 18 }

/** Wraps an encoded `Event` in a `StreamSignal`, copying the event only once. */
export function encodeEventSignal(
  event: Buffer,
  { segment, token, isReplay }: { segment: number; token: number; isReplay: boolean }
): Buffer {
  const withTokenSize = 2 + varintSize(token) + varintSize(event.length) + event.length
  const streamEventSize = (isReplay ? 3 : 1) + varintSize(withTokenSize) + withTokenSize
  const bytes = Buffer.allocUnsafe(2 + varintSize(segment) + varintSize(streamEventSize) + streamEventSize)
  let at = 0
  const write = (tag: number, value: number) => {
    bytes[at] = tag
    at = writeVarint(bytes, value, at + 1)
  }
  write(TAGS.segment, segment)
  write(TAGS.streamEvent, streamEventSize)
  if (isReplay) write(TAGS.replay, 1)
  write(TAGS.withToken, withTokenSize)
  write(TAGS.token, token)
  write(TAGS.event, event.length)
  bytes.set(event, at)
  return bytes
}
