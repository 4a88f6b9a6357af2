import { type ClientHttp2Session, type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2'
import { unescape as percentDecode } from 'node:querystring'
import type { ChannelCall } from '../channel.js'
import { reasonOf } from '../errors.js'
import { CLIENT_VERSION } from '../version.js'
import { frameMessages, MessageSplitter } from './framing.js'
import { type Headers, type Status, StatusCode, type TransportListener } from './transport.js'

/**
 * Node.js half-closes a stream when it is cancelled, which would commit part of a transaction. Myelin therefore waits a round trip for the
 * reset, if the user agent names Node.js. A call that has all its requests when it starts does not need that.
 */
const USER_AGENTS = { complete: `grpc-myelin/${CLIENT_VERSION}`, open: `grpc-node-myelin/${CLIENT_VERSION}` }
/** A call starts without waiting for its half-close once it has this many bytes of requests. */
const HELD_BYTES_MAX = 64 * 1024

/** One gRPC call on an HTTP/2 stream ("gRPC over HTTP2"). It starts with its half-close, or else in the next event loop iteration. */
export class Http2Call implements ChannelCall {
  readonly #responses: MessageSplitter
  readonly #starter = setImmediate(() => this.#start(false))
  #stream: ClientHttp2Stream | undefined
  #held: Buffer[] = []
  #heldBytes = 0
  #status: Status | undefined

  constructor(
    private readonly nextSession: () => ClientHttp2Session,
    private readonly path: string,
    private readonly headers: Headers,
    private readonly listener: TransportListener
  ) {
    this.#responses = new MessageSplitter(listener.onMessage)
  }

  write(message: Buffer): boolean {
    if (this.#stream !== undefined) return this.#stream.write(frameMessages([message]))
    this.#held.push(message)
    this.#heldBytes += message.length
    return this.#heldBytes < HELD_BYTES_MAX || this.#start(false)
  }

  end(): void {
    if (this.#stream === undefined) this.#start(true)
    else this.#stream.end()
  }

  cancel(): void {
    clearImmediate(this.#starter)
    this.#stream?.close(constants.NGHTTP2_CANCEL)
    // Node.js frees a stream only once its data has been read.
    this.#stream?.removeAllListeners('data').resume()
  }

  pause(): void {
    if (this.#status === undefined) this.#stream?.pause()
  }

  resume(): void {
    this.#stream?.resume()
  }

  /** Sends the headers and the requests so far. Returns false to apply backpressure. */
  #start(isComplete: boolean): boolean {
    clearImmediate(this.#starter)
    const stream = this.nextSession().request({
      ':method': 'POST',
      ':path': this.path,
      'content-type': 'application/grpc',
      te: 'trailers',
      'user-agent': isComplete ? USER_AGENTS.complete : USER_AGENTS.open,
      ...this.headers
    })
    this.#stream = stream
    stream.on('response', headers => this.#onHeaders(headers))
    stream.on('trailers', trailers => this.#onHeaders(trailers))
    stream.on('data', (chunk: Buffer) => this.#onData(chunk))
    stream.on('end', () => this.#status && this.#finish(this.#status))
    stream.on('error', error => this.#finish(this.#status ?? lost(reasonOf(error.cause ?? error))))
    stream.on('close', () => this.#finish(this.#status ?? lost('the stream was closed without a status')))
    const requests = frameMessages(this.#held.splice(0))
    if (isComplete) stream.end(requests)
    else stream.on('drain', this.listener.onDrain)
    return isComplete || stream.write(requests)
  }

  #onHeaders(headers: IncomingHttpHeaders): void {
    this.#status ??= statusOf(headers)
    // No more than one flow-control window is left, and a paused stream would not end.
    if (this.#status !== undefined) this.resume()
  }

  #onData(chunk: Buffer): void {
    const failure = this.#responses.push(chunk)
    if (failure !== undefined) this.#finish(failure)
  }

  #finish(status: Status): void {
    const isCut = status.code === StatusCode.OK && this.#responses.isInsideMessage
    this.listener.onStatus(isCut ? lost('the response ended inside a message') : status)
    if (!this.#stream!.closed) this.cancel()
  }
}

/** Returns the status in the trailers, or in the headers of a response that has nothing else or does not come from a gRPC server. */
function statusOf(headers: IncomingHttpHeaders): Status | undefined {
  const code = headers['grpc-status']
  const httpStatus = Number(headers[':status'] ?? 200)
  if (code !== undefined)
    return {
      code: Number(code),
      description: percentDecode(String(headers['grpc-message'] ?? '')),
      errorCode: headers['axoniq-errorcode']?.toString()
    }
  if (httpStatus === 200) return undefined
  const description = `the response has the HTTP status ${httpStatus}`
  return { code: httpStatus === 404 ? StatusCode.UNIMPLEMENTED : StatusCode.UNAVAILABLE, description }
}

function lost(description: string): Status {
  return { code: StatusCode.UNAVAILABLE, description }
}
