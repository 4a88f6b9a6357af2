import { ConnectionError, ErrorCode, Flag } from './protocol.js'

const NOTHING: Buffer = Buffer.alloc(0)
/** Maximum number of frames in one header block. Only an attacker sends more. */
const FRAMES_MAX = 32

/** Reassembles a header block from a HEADERS frame and its CONTINUATION frames (RFC 9113 §6.10). */
export class HeaderBlocks {
  #streamId = 0
  /** Flags of the HEADERS frame, which is the only one that can carry END_STREAM. */
  #flags = 0
  #frames = 0
  #bytes: Buffer = NOTHING

  constructor(private readonly bytesMax: number) {}

  /** Whether a block is incomplete. No other frame is allowed on the connection until it ends. */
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

  /** Adds a CONTINUATION frame. Returns the complete block if the frame has END_HEADERS. */
  continue(streamId: number, flags: number, part: Buffer): Buffer | undefined {
    if (streamId !== this.#streamId || streamId === 0)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'unexpected CONTINUATION frame')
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
        'the header block is too large or has too many frames',
        'headers'
      )
    this.#bytes = Buffer.concat([this.#bytes, part])
  }
}
