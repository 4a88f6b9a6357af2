import type { PeerStream } from '../../../src/consensus/index.js'
import { Mutex } from '../../../src/kernel/index.js'
import {
  encodeStreamChunk,
  encodeStreamEnd,
  FRAME_BYTES_MAX,
  FrameKind,
  Lane,
  type ParsedFrame
} from '../../../src/peers/index.js'
import type { FrameSocket } from '../sockets/frame-socket.js'
import { PeerConnection, type TargetAddress } from '../sockets/peer-connection.js'
import type { ReconnectOptions } from '../sockets/reconnecting-connection.js'

const RECEIVED_BYTES_MAX = 2 * 1024 * 1024

/** A bidirectional stream of chunks over one connection. Each side sends an end frame, so a lost connection never looks complete. */
export class TransferStream implements PeerStream {
  #link: FrameSocket | undefined
  #abortLink: ((error: Error) => void) | undefined
  #isBackpressured = true
  #failure: Error | undefined
  #hasEnded = false
  #hasSentEnd = false
  #hasRemoteEnded = false
  #received: Buffer[] = []
  #receivedBytes = 0
  #isPaused = false
  /** Serializes writes in call order. */
  readonly #writes = new Mutex()
  #wakeWriter: (() => void) | undefined
  #wakeReader: (() => void) | undefined

  /** `onClosed` runs once, when the stream has completed or failed. */
  constructor(private readonly onClosed: () => void) {}

  /** Attaches the connection. Writes wait for the first `onDrain`, which signals that the peer has accepted the stream. */
  attach(link: FrameSocket, abortLink: (error: Error) => void): void {
    this.#link = link
    this.#abortLink = abortLink
  }

  write(chunk: Buffer): Promise<void> {
    if (chunk.length > FRAME_BYTES_MAX)
      return Promise.reject(new RangeError(`a chunk of ${chunk.length} bytes is too large`))
    if (this.#hasEnded) return Promise.reject(new Error('cannot write after the stream has ended'))
    return this.#enqueue(encodeStreamChunk(chunk))
  }

  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#enqueue(encodeStreamEnd()).then(
      () => {
        this.#hasSentEnd = true
        this.#closeIfDone()
      },
      () => {} // The stream failed; its readers and writers receive the error.
    )
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const chunk = this.#received.shift()
      if (chunk !== undefined) {
        this.#onConsumed(chunk.length)
        yield chunk
      } else if (this.#failure !== undefined) throw this.#failure
      else if (this.#hasRemoteEnded) return
      else await new Promise<void>(resolve => (this.#wakeReader = resolve))
    }
  }

  onFrame({ kind, body }: ParsedFrame): void {
    if (kind === FrameKind.streamChunk && !this.#hasRemoteEnded) {
      const chunk = body.bytes(body.remaining)
      this.#received.push(chunk)
      this.#receivedBytes += chunk.length
      if (this.#receivedBytes > RECEIVED_BYTES_MAX && !this.#isPaused) {
        this.#isPaused = true
        this.#link?.pause()
      }
    } else if (kind === FrameKind.end) {
      this.#hasRemoteEnded = true
      this.#closeIfDone()
    }
    this.#wakeReader?.()
  }

  onDrain(): void {
    this.#isBackpressured = false
    this.#wakeWriter?.()
  }

  abort(error: Error): void {
    if (this.#failure !== undefined || (this.#hasSentEnd && this.#hasRemoteEnded)) return
    this.#failure = error
    this.#abortLink?.(error)
    this.#wakeWriter?.()
    this.#wakeReader?.()
    this.onClosed()
  }

  #enqueue(frame: Buffer): Promise<void> {
    return this.#writes.run(() => this.#send(frame))
  }

  async #send(frame: Buffer): Promise<void> {
    if (this.#isBackpressured && this.#failure === undefined)
      await new Promise<void>(resolve => (this.#wakeWriter = resolve))
    if (this.#failure !== undefined) throw this.#failure
    this.#isBackpressured = !this.#link!.write(frame)
  }

  #onConsumed(bytes: number): void {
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

const STREAMS_MAX = 16

type TransferOpenerOptions = Omit<ReconnectOptions, 'lane' | 'retryMsMax'>

/** Opens state transfers to one peer, each on a dedicated connection. */
export class TransferOpener {
  readonly #streams = new Set<TransferStream>()

  constructor(private readonly options: TransferOpenerOptions) {}

  open(header: Buffer): PeerStream {
    const { identity, target, address } = this.options
    const stream = new TransferStream(() => this.#streams.delete(stream))
    const resolved = address()
    if (resolved === undefined) stream.abort(new Error(`Node ${target} has no known address`))
    else if (this.#streams.size >= STREAMS_MAX)
      stream.abort(new Error(`Too many state transfers to node ${target} are in progress`))
    else {
      this.#streams.add(stream)
      const destination = { lane: Lane.snapshot, target, targetIncarnation: resolved.incarnation, header }
      this.#connect(resolved, stream).startHandshake(identity, destination)
    }
    return stream
  }

  close(): void {
    for (const stream of [...this.#streams]) stream.abort(new Error('this node is shutting down'))
  }

  #connect(address: TargetAddress, stream: TransferStream): PeerConnection {
    const { target } = this.options
    const connection = new PeerConnection(address, this.options, {
      onFrame: frame => {
        if (frame.kind === FrameKind.welcome) stream.onDrain()
        else if (frame.kind === FrameKind.gone)
          stream.abort(new Error(`Node ${target} is no longer at its address, or has restarted`))
        else stream.onFrame(frame)
      },
      onDrain: () => stream.onDrain(),
      onLost: (kind, reason) =>
        stream.abort(new Error(`The connection to node ${target} was lost (${reason ?? kind})`))
    })
    stream.attach(connection.frames, () => connection.frames.destroy())
    return connection
  }
}
