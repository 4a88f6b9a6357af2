import type { Socket } from 'node:net'
import {
  BufferPool,
  FieldDecoder,
  Flag,
  type Frame,
  FrameReader,
  FrameType,
  FrameWriter,
  HeaderBlockAssembler,
  Http2ErrorCode,
  INITIAL_WINDOW_BYTES,
  PREFACE,
  protocolError,
  ReceiveWindow,
  Setting
} from '../../../wire/http2/frames.js'
import { reasonOf } from '../../errors.js'
import {
  type Endpoint,
  type Headers,
  type TransportListener,
  type TransportOptions,
  WINDOW_BYTES
} from '../transport.js'
import { RequestHeaders, TABLE_BYTES } from './request-headers.js'
import { Sender } from './sender.js'
import { openSocket } from './socket.js'
import { lost, Stream, type StreamOwner } from './stream.js'

/** Stream ids are odd, have 31 bits, and are not used again (RFC 9113 §5.1.1). */
const CALLS_MAX = 2 ** 30
const CONNECTION_WINDOW_BYTES = 16 * WINDOW_BYTES
const HEADER_BYTES_MAX = 256 * 1024
/** Only the replies to a server that floods the client, and does not read, can add up to this. */
const UNSENT_BYTES_MAX = 16 * 1024 * 1024
const SETTING_BYTES = 6
const PRIORITY_BYTES = 5
const NOT_HTTP2 = 'the server does not speak HTTP/2 there. Check the port, and the option tls'
const CLOSED_EARLY = 'the server closed it before responding. Check the port, and the option tls'
const POOL = new BufferPool()

/** The client's side of one HTTP/2 connection (RFC 9113). */
export class Connection implements StreamOwner {
  readonly #socket: Socket
  readonly #frames = new FrameReader('server')
  readonly #output: FrameWriter
  readonly #sender: Sender
  readonly #requestHeaders: RequestHeaders
  readonly #decoder = new FieldDecoder(TABLE_BYTES)
  readonly #blocks = new HeaderBlockAssembler(HEADER_BYTES_MAX)
  readonly #window = new ReceiveWindow(CONNECTION_WINDOW_BYTES)
  readonly #open = new Map<number, Stream>()
  /** The streams that wait for the server's SETTINGS, or for others to end. */
  readonly #waiting = new Set<Stream>()
  #hasSettings = false
  #streamsMax = 0
  #initialSendWindow = INITIAL_WINDOW_BYTES
  #nextId = 1

  constructor(
    endpoint: Endpoint,
    options: TransportOptions,
    private readonly onClosed: () => void,
    private callsLeft = CALLS_MAX
  ) {
    const socket = openSocket(endpoint, options, bytes => this.#read(bytes))
    this.#socket = socket
    socket.on('error', error => this.close(reasonOf(error)))
    socket.on('close', () => this.close(this.#hasSettings ? 'the server has closed it' : CLOSED_EARLY))
    const onSent = () => {
      this.#output.sent()
      this.#sender.resume()
    }
    // The next tick follows all pending promise jobs, so the calls that one read has caused share one write.
    const flush = () => this.#output.flush()
    const schedule = () => process.nextTick(flush)
    const write = (bytes: Buffer) => socket.write(bytes, onSent)
    this.#output = new FrameWriter({ schedule, write, end: () => socket.end() }, POOL)
    this.#sender = new Sender(this.#output)
    const { tls } = options
    this.#requestHeaders = new RequestHeaders(tls ? 'https' : 'http', tls?.servername || endpoint.address)
    this.#greet()
  }

  /** Whether `start` may be called. Otherwise the connection closes once its calls have ended. */
  get acceptsCalls(): boolean {
    return this.callsLeft > 0
  }

  start(path: string, headers: Headers, listener: TransportListener): Stream {
    const stream = new Stream(this, path, headers, listener)
    this.callsLeft--
    if (this.#open.size < this.#streamsMax) this.#openStream(stream)
    else this.#waiting.add(stream)
    return stream
  }

  send(stream: Stream): void {
    if (this.#open.has(stream.id)) this.#sender.send(stream)
  }

  grant({ id }: Stream, bytes: number): void {
    if (this.#open.has(id)) this.#output.uint32Frame(FrameType.WINDOW_UPDATE, id, bytes)
  }

  release(stream: Stream): void {
    this.#sender.forget(stream)
    if (!this.#open.delete(stream.id)) this.#waiting.delete(stream)
    else if (!stream.hasSentEnd || !stream.hasReceivedEnd)
      this.#output.uint32Frame(FrameType.RST_STREAM, stream.id, Http2ErrorCode.CANCEL)
    this.#openWaiting()
  }

  /** Closes the socket, and fails the calls. */
  close(reason: string): void {
    const streams = [...this.#open.values(), ...this.#waiting]
    for (const stream of streams) this.#sender.forget(stream)
    this.#open.clear()
    this.#waiting.clear()
    this.callsLeft = 0
    this.#socket.destroy()
    this.onClosed()
    for (const stream of streams) stream.finish(lost(reason))
  }

  /** Sends the connection preface (RFC 9113 §3.4). */
  #greet(): void {
    this.#socket.write(PREFACE)
    let at = this.#output.begin(3 * SETTING_BYTES, FrameType.SETTINGS, 0, 0)
    const { bytes } = this.#output
    at = bytes.writeUInt32BE(0, bytes.writeUInt16BE(Setting.ENABLE_PUSH, at))
    at = bytes.writeUInt32BE(1, bytes.writeUInt16BE(Setting.CANCELS_BY_RESET, at))
    bytes.writeUInt32BE(WINDOW_BYTES, bytes.writeUInt16BE(Setting.INITIAL_WINDOW_SIZE, at))
    this.#output.uint32Frame(FrameType.WINDOW_UPDATE, 0, CONNECTION_WINDOW_BYTES - INITIAL_WINDOW_BYTES)
  }

  #openWaiting(): void {
    for (const stream of this.#waiting) {
      if (this.#open.size >= this.#streamsMax) return
      this.#waiting.delete(stream)
      this.#openStream(stream)
      this.#sender.send(stream)
    }
    if (this.#open.size === 0 && !this.acceptsCalls) this.#socket.destroy()
  }

  #openStream(stream: Stream): void {
    stream.id = this.#nextId
    this.#nextId += 2
    stream.sendWindow = this.#initialSendWindow
    this.#open.set(stream.id, stream)
    this.#sender.sendHeaders(stream.id, this.#requestHeaders.encode(stream.path, stream.headers))
  }

  #read(bytes: Buffer): void {
    try {
      this.#frames.push(bytes)
      while (!this.#socket.destroyed && this.#frames.next()) this.#onFrame(this.#frames)
      if (this.#output.unsentBytes > UNSENT_BYTES_MAX) throw protocolError('the server does not read')
      this.#sender.resume()
    } catch (error) {
      this.close(this.#hasSettings ? reasonOf(error) : NOT_HTTP2)
    }
  }

  #onFrame(frame: Frame): void {
    const { type, flags } = frame
    if (!this.#hasSettings && type !== FrameType.SETTINGS) throw protocolError('SETTINGS must come first')
    if (this.#blocks.isOpen && type !== FrameType.CONTINUATION)
      throw protocolError('the server interrupted a header block')
    if (type === FrameType.DATA) this.#onData(frame)
    else if (type === FrameType.HEADERS || type === FrameType.CONTINUATION) this.#onHeaders(frame)
    else if (type === FrameType.WINDOW_UPDATE) this.#onWindowUpdate(frame)
    else if (type === FrameType.RST_STREAM) this.#onReset(frame)
    else if (type === FrameType.SETTINGS && !(flags & Flag.ACK)) this.#onSettings(contentOf(frame))
    else if (type === FrameType.PING && !(flags & Flag.ACK)) this.#onPing(contentOf(frame))
    else if (type === FrameType.GOAWAY) this.#onGoAway(contentOf(frame))
    else if (type === FrameType.PUSH_PROMISE) throw protocolError('the server pushed a stream')
  }

  #onData(frame: Frame): void {
    const frameBytes = frame.to - frame.from
    // Only the windows of the streams apply backpressure, so that a paused one does not hold up the others.
    this.#window.consume(frameBytes)
    const grantedBytes = this.#window.replenish(0)
    if (grantedBytes > 0) this.#output.uint32Frame(FrameType.WINDOW_UPDATE, 0, grantedBytes)
    const isLast = (frame.flags & Flag.END_STREAM) !== 0
    this.#open.get(frame.streamId)?.onData(Buffer.from(contentOf(frame)), frameBytes, isLast)
  }

  #onHeaders(frame: Frame): void {
    const { type, flags, streamId } = frame
    if (type === FrameType.CONTINUATION) {
      const block = this.#blocks.continue(streamId, flags, contentOf(frame))
      if (block !== undefined) this.#onHeaderBlock(streamId, this.#blocks.flags, block)
    } else if (flags & Flag.END_HEADERS) this.#onHeaderBlock(streamId, flags, contentOf(frame))
    else this.#blocks.begin(streamId, flags, contentOf(frame))
  }

  #onHeaderBlock(streamId: number, flags: number, block: Buffer): void {
    // The headers of a cancelled call are decoded too, because they can change the HPACK table.
    const fields = this.#decoder.decode(block, 0, block.length, HEADER_BYTES_MAX)
    const stream = this.#open.get(streamId)
    if (fields === undefined) stream?.finish(lost('the response has too many headers'))
    else stream?.onHeaders(fields, (flags & Flag.END_STREAM) !== 0)
  }

  #onWindowUpdate(frame: Frame): void {
    const bytes = contentOf(frame).readUInt32BE(0) & 0x7fffffff
    const stream = this.#open.get(frame.streamId)
    if (frame.streamId === 0) this.#sender.window += bytes
    else if (stream !== undefined) stream.sendWindow += bytes
  }

  #onReset(frame: Frame): void {
    const code = contentOf(frame).readUInt32BE(0)
    const stream = this.#open.get(frame.streamId)
    if (stream === undefined) return
    // A reset must not be answered with another (RFC 9113 §5.4.2).
    stream.hasSentEnd = true
    stream.hasReceivedEnd = true
    stream.finish(lost(`the call was reset with the HTTP/2 error code ${code}`))
  }

  #onSettings(content: Buffer): void {
    if (!this.#hasSettings) this.#streamsMax = Number.POSITIVE_INFINITY
    this.#hasSettings = true
    for (let at = 0; at < content.length; at += SETTING_BYTES) {
      const [setting, value] = [content.readUInt16BE(at), content.readUInt32BE(at + 2)]
      if (setting === Setting.MAX_CONCURRENT_STREAMS) this.#streamsMax = value
      if (setting === Setting.HEADER_TABLE_SIZE) this.#requestHeaders.limitTable(value)
      if (setting !== Setting.INITIAL_WINDOW_SIZE) continue
      for (const stream of this.#open.values()) stream.sendWindow += value - this.#initialSendWindow
      this.#initialSendWindow = value
    }
    this.#output.begin(0, FrameType.SETTINGS, Flag.ACK, 0)
    this.#openWaiting()
  }

  #onPing(content: Buffer): void {
    const at = this.#output.begin(content.length, FrameType.PING, Flag.ACK, 0)
    this.#output.bytes.set(content, at)
  }

  /** Fails the calls that the server will not process, and lets the others finish unless there is an error (RFC 9113 §6.8). */
  #onGoAway(content: Buffer): void {
    const [lastId, code] = [content.readUInt32BE(0) & 0x7fffffff, content.readUInt32BE(4)]
    const details = content.length > 8 ? `: ${content.toString('utf8', 8, 264)}` : ''
    if (code !== Http2ErrorCode.NO_ERROR)
      throw new Error(`the server has closed it with the HTTP/2 error code ${code}${details}`)
    this.callsLeft = 0
    this.#streamsMax = 0
    const refused = [...this.#waiting, ...this.#open.values().filter(({ id }) => id > lastId)]
    for (const stream of refused) stream.finish(lost('the server is closing it, and has refused the call'))
    this.#openWaiting()
  }
}

/** Returns the payload of a frame without its padding and priority (RFC 9113 §6.1 and §6.2). It is a view of the read buffer. */
function contentOf({ type, flags, bytes, from, to }: Frame): Buffer {
  const isPadded = type <= FrameType.HEADERS && (flags & Flag.PADDED) !== 0
  const hasPriority = type === FrameType.HEADERS && (flags & Flag.PRIORITY) !== 0
  const start = from + Number(isPadded) + (hasPriority ? PRIORITY_BYTES : 0)
  const end = isPadded ? to - (bytes[from] ?? 0) : to
  if (end < start) throw protocolError('the server sent a frame that is shorter than its padding')
  return bytes.subarray(start, end)
}
