import { unescape as percentDecode } from 'node:querystring'
import { type HeaderField, protocolError, ReceiveWindow } from '../../../wire/http2/frames.js'
import type { ChannelCall } from '../../channel.js'
import { type Headers, type Status, StatusCode, type TransportListener, WINDOW_BYTES } from '../transport.js'
import { frameMessage, MessageSplitter } from './framing.js'

/** What a stream needs from its connection. */
export interface StreamOwner {
  /** Sends what the stream has queued, as soon as the windows allow. */
  send(stream: Stream): void
  /** Lets the server send this many more bytes. */
  grant(stream: Stream, bytes: number): void
  /** Forgets the stream, and resets it unless both sides have ended it. */
  release(stream: Stream): void
}

/** One gRPC call on an HTTP/2 stream ("gRPC over HTTP2"). */
export class Stream implements ChannelCall {
  /** It is 0 until the server's limit on concurrent streams lets the stream open. */
  id = 0
  /** The number of bytes that the server accepts on this stream. SETTINGS can make it negative. */
  sendWindow = 0
  unsentBytes = 0
  /** Whether END_STREAM follows the unsent bytes. */
  isEnding = false
  hasSentEnd = false
  hasReceivedEnd = false
  readonly #unsent: Buffer[] = []
  readonly #window = new ReceiveWindow(WINDOW_BYTES)
  readonly #responses: MessageSplitter
  #needsDrain = false
  #isPaused = false

  constructor(
    private readonly owner: StreamOwner,
    readonly path: string,
    readonly headers: Headers,
    private readonly listener: TransportListener
  ) {
    this.#responses = new MessageSplitter(listener.onMessage)
  }

  write(message: Buffer): boolean {
    // A heartbeat can be answered after the half-close.
    if (this.isEnding) return true
    const framed = frameMessage(message)
    this.#unsent.push(framed)
    this.unsentBytes += framed.length
    this.owner.send(this)
    this.#needsDrain = this.unsentBytes > 0
    return !this.#needsDrain
  }

  end(): void {
    if (this.isEnding) return
    this.isEnding = true
    this.owner.send(this)
  }

  /** Resets the stream. Unlike `node:http2`, it does not half-close it first, which would commit part of a transaction. */
  cancel(): void {
    this.owner.release(this)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#replenish()
  }

  /** Moves the next `length` unsent bytes to `target`. */
  takeUnsent(target: Buffer, at: number, length: number): void {
    for (let taken = 0; taken < length;) {
      const chunk = this.#unsent[0]!
      const copied = chunk.copy(target, at + taken, 0, length - taken)
      taken += copied
      if (copied === chunk.length) this.#unsent.shift()
      else this.#unsent[0] = chunk.subarray(copied)
    }
    this.unsentBytes -= length
    if (this.unsentBytes > 0 || !this.#needsDrain) return
    this.#needsDrain = false
    // The listener may write again, which must wait until the connection has finished this frame.
    queueMicrotask(this.listener.onDrain)
  }

  /** Receives the content of a DATA frame, which it may keep. `frameBytes` includes the padding. */
  onData(content: Buffer, frameBytes: number, isLast: boolean): void {
    if (!this.#window.consume(frameBytes)) throw protocolError('the server exceeded a flow-control window')
    this.hasReceivedEnd = isLast
    const failure = this.#responses.push(content) ?? (isLast ? NO_STATUS : undefined)
    if (failure === undefined) this.#replenish()
    else this.finish(failure)
  }

  /** Receives the headers or the trailers. */
  onHeaders(fields: readonly HeaderField[], isLast: boolean): void {
    this.hasReceivedEnd = isLast
    const status = statusOf(fields, isLast)
    const isCut = status?.code === StatusCode.OK && this.#responses.isInsideMessage
    if (status !== undefined) this.finish(isCut ? lost('the response ended inside a message') : status)
  }

  finish(status: Status): void {
    this.owner.release(this)
    this.listener.onStatus(status)
  }

  #replenish(): void {
    const bytes = this.#isPaused ? 0 : this.#window.replenish(0)
    if (bytes > 0) this.owner.grant(this, bytes)
  }
}

const NO_STATUS = lost('the response ended without a status')

/** Returns the status of a call that has ended without one from the server. */
export function lost(description: string): Status {
  return { code: StatusCode.UNAVAILABLE, description }
}

/** Returns the status in the trailers, or one for a response that does not come from a gRPC server. */
function statusOf(fields: readonly HeaderField[], isLast: boolean): Status | undefined {
  const get = (wanted: string) => fields.find(({ name }) => name === wanted)?.value
  const code = isLast ? get('grpc-status') : undefined
  if (code === '0') return { code: StatusCode.OK, description: '' }
  if (code !== undefined)
    return {
      code: Number(code) || StatusCode.UNAVAILABLE,
      description: percentDecode(get('grpc-message') ?? ''),
      errorCode: get('axoniq-errorcode')
    }
  const httpStatus = Number(get(':status') ?? 200)
  if (httpStatus <= 200) return isLast ? NO_STATUS : undefined
  const description = `the response has the HTTP status ${httpStatus}`
  return { code: httpStatus === 404 ? StatusCode.UNIMPLEMENTED : StatusCode.UNAVAILABLE, description }
}
