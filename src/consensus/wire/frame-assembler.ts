import { ByteReader } from '../../peers/index.js'
import { MessageType } from '../core/message.js'
import type { GroupMessage } from '../ports.js'
import { readColumns } from './heartbeat-columns.js'
import { readRecord } from './message-record.js'
import { FRAME_MESSAGES_MAX, FrameSection } from './pack-frames.js'

export interface FrameAssemblerOptions {
  /** Maximum size of a chunked message, in bytes. */
  readonly messageBytesMax: number
}

/** A payload view keeps its whole buffer alive. Payloads are copied if the buffer is more than this many times their total size. */
const PINNED_FACTOR = 4

/** Decodes the frames of one stream into messages, and reassembles messages that arrive in chunks. */
export class FrameAssembler {
  #partial: Buffer | undefined
  #received = 0

  constructor(private readonly options: FrameAssemblerOptions) {}

  /** Bytes received so far of an incomplete chunked message. */
  get partialBytes(): number {
    return this.#received
  }

  /** Decodes the body of a message frame. Payloads are views into the frame, or copies if views would retain too much memory. */
  messages(body: ByteReader, frame: Buffer): GroupMessage[] {
    const messages: GroupMessage[] = []
    while (body.remaining > 0) {
      const tag = body.u8()
      const section = body.slice(body.u32())
      const countMax = FRAME_MESSAGES_MAX - messages.length
      switch (tag) {
        case FrameSection.heartbeats:
          append(messages, readColumns(section, MessageType.heartbeat, countMax))
          break
        case FrameSection.heartbeatResponses:
          append(messages, readColumns(section, MessageType.heartbeatResponse, countMax))
          break
        case FrameSection.records:
          this.#records(section, messages)
          break
        default: // Skip sections added by newer versions.
      }
    }
    unpin(messages, frame)
    return messages
  }

  /** Decodes the body of a chunk frame. Returns the message once it is complete. */
  chunk(body: ByteReader): GroupMessage | undefined {
    const total = body.integer(1, this.options.messageBytesMax, 'chunked message length')
    const offset = body.varint()
    const bytes = body.bytes(body.varint())
    if (offset !== this.#received || (offset > 0 && total !== this.#partial?.length))
      body.fail(`chunk at offset ${offset} of ${total} does not follow the ${this.#received} bytes received`)
    if (bytes.length === 0 || offset + bytes.length > total)
      body.fail(`invalid chunk of ${bytes.length} bytes at offset ${offset} of ${total}`)
    // The buffer is neither zeroed nor pooled. Untouched pages use no memory, so a bogus length does little harm.
    this.#partial ??= Buffer.allocUnsafeSlow(total)
    bytes.copy(this.#partial, offset)
    this.#received += bytes.length
    if (this.#received < total) return undefined
    const record = this.#partial
    this.#partial = undefined
    this.#received = 0
    return readRecord(new ByteReader(record))
  }

  #records(section: ByteReader, messages: GroupMessage[]): void {
    while (section.remaining > 0) {
      if (messages.length >= FRAME_MESSAGES_MAX) section.fail(`more than ${FRAME_MESSAGES_MAX} messages`)
      const message = readRecord(section.slice(section.u32()))
      if (message !== undefined) messages.push(message)
    }
  }
}

function append(messages: GroupMessage[], more: readonly GroupMessage[]): void {
  for (const message of more) messages.push(message)
}

function unpin(messages: readonly GroupMessage[], frame: Buffer): void {
  let bytes = 0
  for (const { message } of messages) for (const { data } of message.entries) bytes += data.length
  if (bytes === 0 || bytes * PINNED_FACTOR >= frame.buffer.byteLength) return
  for (const { message } of messages) {
    if (message.entries.length > 0)
      message.entries = message.entries.map(entry => ({ ...entry, data: Buffer.from(entry.data) }))
  }
}
