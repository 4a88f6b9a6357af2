import { ConnectionError, Flag, Http2ErrorCode } from './protocol.js'

const EMPTY: Buffer = Buffer.alloc(0)
/** Maximum number of frames in one header block. Only an attacker sends more. */
const FRAMES_MAX = 32

/** Reassembles a header block from a HEADERS frame and its CONTINUATION frames (RFC 9113 §6.10). */
export class HeaderBlockAssembler {
  #streamId = 0
  /** Flags of the HEADERS frame, which is the only one that can carry END_STREAM. */
  #flags = 0
  #frames = 0
  #bytes: Buffer = EMPTY

  constructor(private readonly bytesMax: number) {}

  /** Whether a block is incomplete. No other frame is allowed on the connection until it ends. */
  get isOpen(): boolean {
    return this.#streamId !== 0
  }

  get flags(): number {
    return this.#flags
  }

  begin(streamId: number, flags: number, fragment: Buffer): void {
    this.#streamId = streamId
    this.#flags = flags
    this.#frames = 0
    this.#add(fragment)
  }

  /** Adds a CONTINUATION frame. Returns the complete block if the frame has END_HEADERS. */
  continue(streamId: number, flags: number, fragment: Buffer): Buffer | undefined {
    if (streamId !== this.#streamId || streamId === 0)
      throw new ConnectionError(Http2ErrorCode.PROTOCOL_ERROR, 'unexpected CONTINUATION frame')
    this.#add(fragment)
    if ((flags & Flag.END_HEADERS) === 0) return undefined
    const block = this.#bytes
    this.#streamId = 0
    this.#bytes = EMPTY
    return block
  }

  #add(fragment: Buffer): void {
    this.#frames++
    if (this.#bytes.length + fragment.length > this.bytesMax || this.#frames > FRAMES_MAX)
      throw new ConnectionError(
        Http2ErrorCode.ENHANCE_YOUR_CALM,
        'the header block is too large or has too many frames',
        'headers'
      )
    this.#bytes = Buffer.concat([this.#bytes, fragment])
  }
}
