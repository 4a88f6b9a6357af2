import {
  type ByteSink,
  type ConnectionOptions,
  Http2Connection,
  type RequestHandler
} from '../../../../src/wire/http2/index.js'
import { PREFACE } from '../../../../src/wire/http2/protocol.js'

export interface SentFrame {
  readonly type: number
  readonly flags: number
  readonly id: number
  readonly payload: Buffer
}

/** An in-memory socket: `send` delivers bytes to the connection, and everything that the connection writes is recorded. */
export class FakeSocket implements ByteSink {
  readonly connection: Http2Connection
  isEnded = false
  /** Whether writes complete immediately. If not, they stay pending until `completeWrites` is called. */
  completesWrites = true
  #written: Buffer[] = []
  #pendingWrites = 0

  constructor(handler: RequestHandler, options: ConnectionOptions) {
    this.connection = new Http2Connection(this, handler, options)
  }

  schedule(): void {}

  write(bytes: Buffer): void {
    this.#written.push(Buffer.from(bytes))
    this.#pendingWrites++
    if (this.completesWrites) this.completeWrites()
  }

  end(): void {
    this.isEnded = true
  }

  /** Reports all pending writes as sent. */
  completeWrites(): void {
    for (; this.#pendingWrites > 0; this.#pendingWrites--) this.connection.onWriteComplete()
  }

  sendPreface(): this {
    return this.send(PREFACE, frame(4, 0, 0))
  }

  send(...bytes: readonly Buffer[]): this {
    this.connection.receive(Buffer.concat(bytes))
    this.connection.flush()
    return this
  }

  /** Returns all bytes that were written since the last call. */
  bytes(): Buffer {
    this.connection.flush()
    const bytes = Buffer.concat(this.#written)
    this.#written = []
    return bytes
  }

  frames(): SentFrame[] {
    const frames: SentFrame[] = []
    const bytes = this.bytes()
    for (let at = 0; at < bytes.length;) {
      const end = at + 9 + bytes.readUIntBE(at, 3)
      frames.push({
        type: bytes[at + 3]!,
        flags: bytes[at + 4]!,
        id: bytes.readUInt32BE(at + 5),
        payload: bytes.subarray(at + 9, end)
      })
      at = end
    }
    return frames
  }
}

export function frame(type: number, flags: number, id: number, payload: Buffer = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(9)
  head.writeUIntBE(payload.length, 0, 3)
  head.writeUInt8(type, 3)
  head.writeUInt8(flags, 4)
  head.writeUInt32BE(id, 5)
  return Buffer.concat([head, payload])
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

export function setting(id: number, value: number): Buffer {
  const bytes = Buffer.alloc(6)
  bytes.writeUInt16BE(id)
  bytes.writeUInt32BE(value, 2)
  return bytes
}

/** `:method: POST`, `:scheme: http` and `:path: /` from the static table. */
export const postRequest = Buffer.of(0x83, 0x86, 0x84)
