/** The prefix of each message in a gRPC stream: a byte that says whether it is compressed, and four for its length. */
import { MESSAGE_BYTES_MAX, type Status, StatusCode } from '../transport.js'

const PREFIX_BYTES = 5

/** Returns a copy of a message with its prefix. */
export function frameMessage(message: Buffer): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length)
  framed[0] = 0
  framed.writeUInt32BE(message.length, 1)
  framed.set(message, PREFIX_BYTES)
  return framed
}

/** Splits the bytes of a response into messages. Only a message that spans chunks is copied. */
export class MessageSplitter {
  #chunks: Buffer[] = []
  #bytes = 0
  /** The length of the incomplete prefix, or of the incomplete message with its prefix. */
  #neededBytes = PREFIX_BYTES

  constructor(private readonly onMessage: (message: Buffer) => void) {}

  get isInsideMessage(): boolean {
    return this.#bytes > 0
  }

  /** Delivers the messages that a chunk completes. Returns a failure if the stream cannot continue. */
  push(chunk: Buffer): Status | undefined {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    if (this.#bytes < this.#neededBytes) return undefined
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks)
    let at = 0
    for (;;) {
      this.#neededBytes = PREFIX_BYTES
      if (at + PREFIX_BYTES > bytes.length) break
      const failure = checkPrefix(bytes, at)
      if (failure !== undefined) return failure
      this.#neededBytes += bytes.readUInt32BE(at + 1)
      if (at + this.#neededBytes > bytes.length) break
      this.onMessage(bytes.subarray(at + PREFIX_BYTES, at + this.#neededBytes))
      at += this.#neededBytes
    }
    this.#chunks = at < bytes.length ? [bytes.subarray(at)] : []
    this.#bytes = bytes.length - at
    return undefined
  }
}

function checkPrefix(bytes: Buffer, at: number): Status | undefined {
  if (bytes[at] !== 0)
    return { code: StatusCode.UNAVAILABLE, description: 'the response is compressed, or is not gRPC' }
  const length = bytes.readUInt32BE(at + 1)
  if (length <= MESSAGE_BYTES_MAX) return undefined
  const description = `A response message of ${length} bytes exceeds the client's limit of ${MESSAGE_BYTES_MAX}`
  return { code: StatusCode.RESOURCE_EXHAUSTED, description }
}
