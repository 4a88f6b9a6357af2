import type { EventLink } from '../../../wire/generated/stream-control.js'
import { MESSAGE_PREFIX_BYTES, type MessageBatch } from '../../../wire/grpc/index.js'
import { varintSize, writeVarint } from '../../../wire/index.js'
import { writeHead } from '../../core/read/event-batch.js'

/** The content of a `StreamSignal` that carries an event. */
export interface EventSignal {
  /** An `Event` of event.proto. */
  readonly event: Buffer
  readonly segment: number
  readonly token: number
  readonly isReplay: boolean
  readonly link?: EventLink | undefined
  /** Further encoded fields of the signal. */
  readonly suffix?: Buffer | undefined
}

/** Tags from persistent-streams.proto, where a `StreamSignal` contains a `PersistentStreamEvent`, which contains an `EventWithToken`. */
const TAGS = { segment: 8, streamEvent: 18, withToken: 10, replay: 16, token: 8, event: 18 }
/** The most that a message prefix and those six tags take, with their values or lengths. */
const HEAD_BYTES_MAX = 40
/** The tag of `StreamSignal.link`, and those of `EventLink` (stream-control.proto). */
const LINK_TAGS = { link: 8082, idleFrom: 8, hash: 16, segments: 24, isSkipped: 32 }
const LINK_BYTES_MAX = 32

/** Encodes signals as one batch, copying each event only once. */
export function encodeEventSignals(signals: readonly EventSignal[]): MessageBatch {
  let bytesMax = 0
  for (const { event, link, suffix } of signals)
    bytesMax += HEAD_BYTES_MAX + event.length + (link ? LINK_BYTES_MAX : 0) + (suffix?.length ?? 0)
  const bytes = Buffer.allocUnsafe(bytesMax)
  let at = 0
  for (const { event, segment, token, isReplay, link, suffix } of signals) {
    const start = at
    const withTokenBytes = 2 + varintSize(token) + varintSize(event.length) + event.length
    const streamEventBytes = (isReplay ? 3 : 1) + varintSize(withTokenBytes) + withTokenBytes
    at = writeHead(bytes, TAGS.segment, segment, start + MESSAGE_PREFIX_BYTES)
    at = writeHead(bytes, TAGS.streamEvent, streamEventBytes, at)
    if (isReplay) at = writeHead(bytes, TAGS.replay, 1, at)
    at = writeHead(bytes, TAGS.withToken, withTokenBytes, at)
    at = writeHead(bytes, TAGS.token, token, at)
    at = writeHead(bytes, TAGS.event, event.length, at)
    bytes.set(event, at)
    at += event.length
    if (link !== undefined) at = writeLink(bytes, link, at)
    if (suffix !== undefined) at += suffix.copy(bytes, at)
    bytes[start] = 0
    bytes.writeUInt32BE(at - start - MESSAGE_PREFIX_BYTES, start + 1)
  }
  return { bytes: bytes.subarray(0, at), count: signals.length }
}

/** Returns the offset after the field. */
function writeLink(bytes: Buffer, { idleFrom, hash, segments, isSkipped }: EventLink, start: number): number {
  const lengthAt = writeVarint(bytes, LINK_TAGS.link, start)
  let at = writeHead(bytes, LINK_TAGS.idleFrom, idleFrom, lengthAt + 1)
  at = writeHead(bytes, LINK_TAGS.hash, hash, at)
  at = writeHead(bytes, LINK_TAGS.segments, segments, at)
  if (isSkipped) at = writeHead(bytes, LINK_TAGS.isSkipped, 1, at)
  bytes[lengthAt] = at - lengthAt - 1
  return at
}
