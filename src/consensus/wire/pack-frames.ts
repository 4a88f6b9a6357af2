import { ByteWriter, beginFrame, FRAME_BYTES_MAX, FrameKind } from '../../peers/index.js'
import { MessageType } from '../core/message.js'
import type { GroupMessage } from '../ports.js'
import { isColumnarHeartbeat, writeColumns } from './heartbeat-columns.js'
import { recordBytesMax, writeRecord } from './message-record.js'

/** The section tags of a message frame. Receivers skip unknown sections. */
export const FrameSection = { heartbeats: 1, heartbeatResponses: 2, records: 3 } as const

/** Maximum number of messages per frame. Limits how much memory a short frame can make the receiver allocate. */
export const FRAME_MESSAGES_MAX = 1 << 16
const SECTION_HEAD_BYTES = 5
/** Bytes reserved for headers in each frame. */
const CHUNK_HEAD_BYTES = 64
const RECORD_HEAD_BYTES = 4096
const COLUMN_ROW_BYTES = 48

/**
 * Packs messages into as few frames as possible, each at most `FRAME_BYTES_MAX` long. Heartbeats are encoded as columns. A message that
 * does not fit in one frame is split into chunks, one per frame. Frames are generated lazily, in message order.
 */
export function* packFrames(messages: readonly GroupMessage[]): Generator<Buffer> {
  let from = 0
  while (from < messages.length) {
    const first = messages[from] as GroupMessage
    if (recordBytesMax(first) + CHUNK_HEAD_BYTES > FRAME_BYTES_MAX) {
      yield* packChunks(first)
      from++
    } else {
      const to = endOfFrame(messages, from)
      yield packFrame(messages.slice(from, to))
      from = to
    }
  }
}

/** Returns the end index (exclusive) of the longest run of messages that starts at `from` and fits in one frame. */
function endOfFrame(messages: readonly GroupMessage[], from: number): number {
  let bytes = CHUNK_HEAD_BYTES
  let to = from
  while (to < messages.length && to - from < FRAME_MESSAGES_MAX) {
    const message = messages[to] as GroupMessage
    bytes += isColumnarHeartbeat(message.message) ? COLUMN_ROW_BYTES : recordBytesMax(message)
    if (bytes > FRAME_BYTES_MAX) break
    to++
  }
  return to
}

function packFrame(messages: readonly GroupMessage[]): Buffer {
  const heartbeats: GroupMessage[] = []
  const responses: GroupMessage[] = []
  const others: GroupMessage[] = []
  let bytes = CHUNK_HEAD_BYTES
  for (const message of messages) {
    const list = !isColumnarHeartbeat(message.message)
      ? others
      : message.message.type === MessageType.heartbeat
        ? heartbeats
        : responses
    list.push(message)
    bytes += list === others ? recordBytesMax(message) : COLUMN_ROW_BYTES
  }
  const writer = beginFrame(FrameKind.messages, bytes)
  if (heartbeats.length > 0) section(writer, FrameSection.heartbeats, () => writeColumns(writer, heartbeats))
  if (responses.length > 0)
    section(writer, FrameSection.heartbeatResponses, () => writeColumns(writer, responses))
  if (others.length > 0) section(writer, FrameSection.records, () => writeRecords(writer, others))
  return writer.finish()
}

function writeRecords(writer: ByteWriter, messages: readonly GroupMessage[]): void {
  for (const message of messages) {
    const at = writer.skip(4)
    writeRecord(writer, message)
    writer.setU32(at, writer.length - at - 4)
  }
}

/** Writes a section as `u8 tag, u32 length, content`. */
function section(writer: ByteWriter, tag: number, write: () => void): void {
  writer.u8(tag)
  const at = writer.skip(SECTION_HEAD_BYTES - 1)
  write()
  writer.setU32(at, writer.length - at - (SECTION_HEAD_BYTES - 1))
}

/** Splits a message into chunk frames. Large payloads are copied lazily, one chunk at a time. */
function* packChunks(message: GroupMessage): Generator<Buffer> {
  const writer = new ByteWriter(RECORD_HEAD_BYTES, { gathers: true })
  writeRecord(writer, message)
  const buffers = writer.finishBuffers()
  const total = buffers.reduce((sum, buffer) => sum + buffer.length, 0)
  const source = new BufferListReader(buffers)
  const bytesMax = FRAME_BYTES_MAX - CHUNK_HEAD_BYTES
  for (let offset = 0; offset < total; offset += bytesMax) {
    const length = Math.min(bytesMax, total - offset)
    const frame = beginFrame(FrameKind.chunk, length + CHUNK_HEAD_BYTES)
    frame.varint(total)
    frame.varint(offset)
    frame.varint(length)
    source.copyTo(frame, length)
    yield frame.finish()
  }
}

class BufferListReader {
  #index = 0
  #offset = 0

  constructor(private readonly buffers: readonly Buffer[]) {}

  copyTo(writer: ByteWriter, length: number): void {
    let remaining = length
    while (remaining > 0) {
      const buffer = this.buffers[this.#index] as Buffer
      const slice = buffer.subarray(this.#offset, this.#offset + remaining)
      writer.bytes(slice)
      remaining -= slice.length
      this.#offset += slice.length
      if (this.#offset < buffer.length) continue
      this.#index++
      this.#offset = 0
    }
  }
}
