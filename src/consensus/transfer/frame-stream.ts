import { type Clock, TIMED_OUT, withTimeout } from '../../kernel/index.js'
import type { PeerStream } from '../ports.js'
import { decodeBlob, encodeBlob, TransferFrameKind } from './frames.js'
import { TransferFailure, withFailureReason } from './transfer-failure.js'

/** Reads and writes frames on a peer stream, with a timeout on every operation. */
export class FrameStream {
  readonly #frames: AsyncIterator<Buffer>

  constructor(
    private readonly stream: PeerStream,
    private readonly clock: Clock,
    private readonly stallMs: number
  ) {
    this.#frames = stream[Symbol.asyncIterator]()
  }

  async write(frame: Buffer): Promise<void> {
    await this.within(
      withFailureReason('broken', this.stream.write(frame)),
      this.stallMs,
      'the peer accepted no data'
    )
  }

  async writeBlob(kind: number, bytes: Buffer): Promise<void> {
    for (const frame of encodeBlob(kind, bytes)) await this.write(frame)
  }

  /** Sends the peer the reason why this node is abandoning the transfer. */
  writeRefusal({ message }: TransferFailure): Promise<void> {
    return this.writeBlob(TransferFrameKind.refused, Buffer.from(message, 'utf8'))
  }

  async read(withinMs = this.stallMs): Promise<Buffer> {
    const next = await this.within(
      withFailureReason('broken', this.#frames.next()),
      withinMs,
      'the peer sent nothing'
    )
    if (next.done === true || next.value.length === 0)
      throw new TransferFailure('broken', 'The peer closed the stream before the state transfer was complete')
    return next.value
  }

  readBlob(first: Buffer): Promise<Buffer> {
    return decodeBlob(first, () => this.read())
  }

  /** Rejects with a `timeout` failure if the promise does not settle within `ms`. A later result is ignored. */
  async within<T>(promise: Promise<T>, ms: number, what: string): Promise<T> {
    const result = await withTimeout({ clock: this.clock, timeoutMs: ms }, () => promise)
    if (result !== TIMED_OUT) return result
    throw new TransferFailure('timeout', `The state transfer timed out: ${what} for ${ms} ms`)
  }
}
