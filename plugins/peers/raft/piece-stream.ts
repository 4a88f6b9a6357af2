import type { PeerStream } from '../../../src/consensus/index.js'
import { Mutex } from '../../../src/kernel/index.js'
import {
  encodeEnd,
  encodePiece,
  FRAME_BYTES_MAX,
  FrameKind,
  type OpenedFrame
} from '../../../src/peers/index.js'

/** The connection of a stream. */
export interface FrameLink {
  /** False: stop writing until `onDrain`. */
  write(frame: Buffer): boolean
  pause(): void
  resume(): void
  /** Closes the connection, after both sides have sent their end. */
  finish(): void
  abort(error: Error): void
}

const RECEIVED_BYTES_MAX = 2 * 1024 * 1024

/** Pieces in both directions over one connection. Each side sends an end frame, because a connection that closes may also have broken. */
export class PieceStream implements PeerStream {
  #link: FrameLink | undefined
  #isBehind = true
  #failure: Error | undefined
  #hasEnded = false
  #hasSentEnd = false
  #hasRemoteEnded = false
  #received: Buffer[] = []
  #receivedBytes = 0
  #isPaused = false
  /** Runs writes one after the other, in the order of the calls. */
  readonly #writes = new Mutex()
  #writer: (() => void) | undefined
  #reader: (() => void) | undefined

  /** `onClosed` runs once, when the stream has ended or broken. */
  constructor(private readonly onClosed: () => void) {}

  /** Pieces wait until the first `onDrain`, which comes when the other side has accepted the stream. */
  attach(link: FrameLink): void {
    this.#link = link
  }

  write(piece: Buffer): Promise<void> {
    if (piece.length > FRAME_BYTES_MAX)
      return Promise.reject(new RangeError(`a piece of ${piece.length} bytes is too large`))
    if (this.#hasEnded) return Promise.reject(new Error('the stream was ended'))
    return this.#enqueue(encodePiece(piece))
  }

  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#enqueue(encodeEnd()).then(
      () => {
        this.#hasSentEnd = true
        this.#closeIfDone()
      },
      () => {} // The stream broke. Its readers and writers get the error.
    )
  }

  abort(error: Error): void {
    this.onBroken(error)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const piece = this.#received.shift()
      if (piece !== undefined) {
        this.#took(piece.length)
        yield piece
      } else if (this.#failure !== undefined) throw this.#failure
      else if (this.#hasRemoteEnded) return
      else await new Promise<void>(resolve => (this.#reader = resolve))
    }
  }

  onFrame({ kind, body }: OpenedFrame): void {
    if (kind === FrameKind.piece && !this.#hasRemoteEnded) {
      const piece = body.bytes(body.remaining)
      this.#received.push(piece)
      this.#receivedBytes += piece.length
      if (this.#receivedBytes > RECEIVED_BYTES_MAX && !this.#isPaused) {
        this.#isPaused = true
        this.#link?.pause()
      }
    } else if (kind === FrameKind.end) {
      this.#hasRemoteEnded = true
      this.#closeIfDone()
    }
    this.#wakeReader()
  }

  onDrain(): void {
    this.#isBehind = false
    this.#wakeWriter()
  }

  onBroken(error: Error): void {
    if (this.#failure !== undefined || (this.#hasSentEnd && this.#hasRemoteEnded)) return
    this.#failure = error
    this.#link?.abort(error)
    this.#wakeWriter()
    this.#wakeReader()
    this.onClosed()
  }

  #enqueue(frame: Buffer): Promise<void> {
    return this.#writes.run(() => this.#send(frame))
  }

  async #send(frame: Buffer): Promise<void> {
    if (this.#isBehind && this.#failure === undefined)
      await new Promise<void>(resolve => (this.#writer = resolve))
    if (this.#failure !== undefined) throw this.#failure
    this.#isBehind = !(this.#link as FrameLink).write(frame)
  }

  #wakeWriter(): void {
    const wake = this.#writer
    this.#writer = undefined
    wake?.()
  }

  #wakeReader(): void {
    const wake = this.#reader
    this.#reader = undefined
    wake?.()
  }

  #took(bytes: number): void {
    this.#receivedBytes -= bytes
    if (!this.#isPaused || this.#receivedBytes > RECEIVED_BYTES_MAX / 2) return
    this.#isPaused = false
    this.#link?.resume()
  }

  #closeIfDone(): void {
    if (!this.#hasSentEnd || !this.#hasRemoteEnded) return
    this.#link?.finish()
    this.onClosed()
  }
}
