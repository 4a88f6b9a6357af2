import { ByteWriter } from '../frames/byte-writer.js'
import { FRAME_VERSION } from '../frames/frame.js'

const CHUNK_BYTES = 64 * 1024
/** Size of the length prefix, the version and the kind. */
const HEADER_BYTES = 6
/** Up to this size, copying a payload is cheaper than passing another buffer to the operating system. */
const COPY_BYTES_MAX = 16 * 1024

/** Collects length-prefixed frames for a single write. Small frames are copied into one buffer; large payloads are only referenced. */
export class FrameBatch {
  #chunk = new ByteWriter(0)
  /** Offset in `#chunk` of the first byte that has not been added to `#buffers` yet. */
  #sliceStart = 0
  #frameStart = 0
  #buffers: Buffer[] = []
  #bytes = 0

  /** Total size of the frames added since the last `take`. */
  get bytes(): number {
    return this.#bytes
  }

  /** Starts a frame whose body is at most `bytesMax` long. Write the body to the returned writer, then call `end`. */
  begin(kind: number, bytesMax: number, payload?: Buffer): ByteWriter {
    const copied = payload !== undefined && payload.length <= COPY_BYTES_MAX ? payload.length : 0
    const needed = HEADER_BYTES + bytesMax + copied
    if (this.#chunk.freeBytes < needed) {
      this.#endSlice()
      this.#chunk = new ByteWriter(Math.max(CHUNK_BYTES, needed))
      this.#sliceStart = 0
    }
    const chunk = this.#chunk
    this.#frameStart = chunk.skip(4)
    chunk.u8(FRAME_VERSION)
    chunk.u8(kind)
    return chunk
  }

  /** Completes the frame and appends `payload` after its body. `payload` must be the buffer that was passed to `begin`. */
  end(payload?: Buffer): void {
    const chunk = this.#chunk
    const payloadBytes = payload?.length ?? 0
    const length = chunk.length - this.#frameStart - 4 + payloadBytes
    chunk.setU32(this.#frameStart, length)
    this.#bytes += length + 4
    if (payload === undefined) return
    if (payloadBytes <= COPY_BYTES_MAX) {
      chunk.bytes(payload)
      return
    }
    this.#endSlice()
    this.#buffers.push(payload)
  }

  take(): readonly Buffer[] {
    this.#endSlice()
    const buffers = this.#buffers
    this.#buffers = []
    this.#bytes = 0
    return buffers
  }

  #endSlice(): void {
    const { length } = this.#chunk
    if (length > this.#sliceStart) this.#buffers.push(this.#chunk.view(this.#sliceStart))
    this.#sliceStart = length
  }
}
