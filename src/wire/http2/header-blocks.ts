import { ConnectionError, ErrorCode, Flag } from './protocol.js'

const NOTHING: Buffer = Buffer.alloc(0)
/** The most frames of one header block. Only an attacker sends more. */
const FRAMES_MAX = 32

/** Joins header blocks that arrive in several frames (RFC 9113 6.10). */
export class HeaderBlocks {
  #streamId = 0
  /** Flags of the HEADERS frame: only they tell whether the client has ended the stream. */
  #flags = 0
  #frames = 0
  #bytes: Buffer = NOTHING

  constructor(private readonly bytesMax: number) {}

  /** A block is incomplete. Until it ends, no other frame is allowed on the connection. */
  get isOpen(): boolean {
    return this.#streamId !== 0
  }

  get flags(): number {
    return this.#flags
  }

  begin(streamId: number, flags: number, part: Buffer): void {
    this.#streamId = streamId
    this.#flags = flags
    this.#frames = 0
    this.#add(part)
  }

  /** Returns the whole block when its last frame has arrived. */
  continue(streamId: number, flags: number, part: Buffer): Buffer | undefined {
    if (streamId !== this.#streamId || streamId === 0)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a CONTINUATION frame that continues no headers')
    this.#add(part)
    if ((flags & Flag.END_HEADERS) === 0) return undefined
    const block = this.#bytes
    this.#streamId = 0
    this.#bytes = NOTHING
    return block
  }

  #add(part: Buffer): void {
    this.#frames++
    if (this.#bytes.length + part.length > this.bytesMax || this.#frames > FRAMES_MAX)
      throw new ConnectionError(
        ErrorCode.ENHANCE_YOUR_CALM,
        'the headers of a request have no end',
        'headers'
      )
    this.#bytes = Buffer.concat([this.#bytes, part])
  }
}
