import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { InFlightMap } from '../../src/kernel/in-flight-map.js'
import { FrameReader } from '../../src/wire/http2/frame-reader.js'
import { FieldDecoder } from '../../src/wire/http2/hpack/field-decoder.js'
import {
  Flag,
  FRAME_BYTES_MAX,
  FrameType,
  Http2ErrorCode,
  INITIAL_WINDOW_BYTES,
  PREFACE,
  Setting
} from '../../src/wire/http2/protocol.js'
import { FrameOutput } from './frame-output.js'
import { type MessageListener, MessageReader, PREFIX_BYTES } from './message-reader.js'
import { HEADER_TABLE_BYTES, RequestHeaders } from './request-headers.js'

/** The receive window of a stream, which is that of grpc-java. */
export const STREAM_WINDOW_BYTES = 1024 * 1024
const CONNECTION_WINDOW_BYTES = 16 * STREAM_WINDOW_BYTES
const HEADER_BYTES_MAX = 64 * 1024
const EMPTY = Buffer.alloc(0)
/** Shared by all connections, because every read is processed before the next one starts. */
const READ_BUFFER = Buffer.allocUnsafe(256 * 1024)

export interface ConnectionOptions {
  /** The certificate of the authority to trust, in PEM. Enables TLS. */
  readonly authority?: string | undefined
  /** Headers for every request, with lowercase names. */
  readonly metadata?: Readonly<Record<string, string>>
}

/** A call ended with a gRPC status other than OK. */
export class StatusError extends Error {
  constructor(
    readonly code: number,
    path: string,
    details: string
  ) {
    super(`${path} failed with status ${code}: ${details}`)
  }
}

/** One call of any kind. Only `Connection` changes it. */
export class Call {
  /** The stream id, or 0 while the call waits for the server's limit on concurrent streams. */
  id = 0
  sendWindow = 0
  unacknowledgedBytes = 0
  /** Request bytes that wait for a flow-control window. */
  readonly unsent: Buffer[] = []
  isEnding = false
  isEnded = false
  resolve!: () => void
  reject!: (error: Error) => void
  /** Resolves when the call ends with status OK or is cancelled, and otherwise rejects. */
  readonly done = new Promise<void>((resolve, reject) => {
    this.resolve = resolve
    this.reject = reject
  })

  constructor(
    readonly path: string,
    readonly reader: MessageReader
  ) {}
}

/**
 * A gRPC client connection to a loopback port that costs a few microseconds per call, so that a benchmark measures the server. It sends
 * and receives encoded messages, and does not retry, reconnect or compress.
 */
export class Connection {
  readonly #socket: Socket
  readonly #output: FrameOutput
  readonly #headers: RequestHeaders
  readonly #frames = new FrameReader('server')
  readonly #decoder = new FieldDecoder(HEADER_TABLE_BYTES)
  readonly #calls = new InFlightMap<number, Call>()
  readonly #waiting: Call[] = []
  readonly #blocked = new Set<Call>()
  /** Stands for the handshake, which ends with the server's first SETTINGS. */
  readonly #handshake = new Call('', new MessageReader(ignore))
  #nextId = 1
  #streamsMax = Number.POSITIVE_INFINITY
  #initialSendWindow = INITIAL_WINDOW_BYTES
  #sendWindow = INITIAL_WINDOW_BYTES
  #unacknowledgedBytes = 0
  #failure: Error | undefined

  static async open(port: number, options: ConnectionOptions = {}): Promise<Connection> {
    const connection = new Connection(port, options)
    await connection.#handshake.done
    return connection
  }

  private constructor(port: number, { authority, metadata = {} }: ConnectionOptions) {
    const callback = (length: number) => this.#read(READ_BUFFER.subarray(0, length))
    const target = { host: '127.0.0.1', port, onread: { buffer: READ_BUFFER, callback } }
    this.#socket =
      authority === undefined
        ? connect(target)
        : connectTls({ ...target, ca: authority, ALPNProtocols: ['h2'] })
    this.#socket
      .setNoDelay()
      .on('error', error => this.#fail(error))
      .on('close', () => this.#fail(new Error(`the server on port ${port} closed the connection`)))
      .write(PREFACE)
    this.#headers = new RequestHeaders(authority === undefined ? 'http' : 'https', metadata)
    this.#output = new FrameOutput(this.#socket)
    const settings = Buffer.from([
      0,
      Setting.ENABLE_PUSH,
      0,
      0,
      0,
      0,
      0,
      Setting.INITIAL_WINDOW_SIZE,
      0,
      0,
      0,
      0
    ])
    settings.writeUInt32BE(STREAM_WINDOW_BYTES, 8)
    this.#output.write(FrameType.SETTINGS, 0, 0, settings)
    this.#output.writeInteger(FrameType.WINDOW_UPDATE, 0, CONNECTION_WINDOW_BYTES - INITIAL_WINDOW_BYTES)
  }

  /** Makes a call with one request message. Resolves when the status is OK. An exception from `listener` fails the connection. */
  call(path: string, request: Uint8Array, listener: MessageListener = ignore): Promise<void> {
    const call = this.start(path, listener)
    this.send(call, request, true)
    return call.done
  }

  /** Starts a call whose requests are passed to `send`. */
  start(path: string, listener: MessageListener = ignore): Call {
    const call = new Call(path, new MessageReader(listener))
    if (this.#failure !== undefined) call.reject(this.#failure)
    else if (this.#calls.size < this.#streamsMax) this.#openStream(call)
    else this.#waiting.push(call)
    return call
  }

  /** Sends a message. It is copied, so the caller may reuse it at once. */
  send(call: Call, message: Uint8Array, isLast = false): void {
    if (call.isEnded) return
    const length = PREFIX_BYTES + message.length
    call.isEnding = isLast
    if (call.unsent.length === 0 && length <= this.#sendableBytes(call)) {
      const at = this.#dataFrame(call, length, isLast)
      writeMessage(message, this.#output.bytes, at)
      return
    }
    const copy = Buffer.allocUnsafe(length)
    writeMessage(message, copy, 0)
    call.unsent.push(copy)
    this.#blocked.add(call)
    this.#sendUnsent(call)
  }

  /** Cancels a call that has started. Its listener may still receive the remaining messages of the current frame. */
  cancel(call: Call): void {
    if (!this.#calls.has(call.id)) return
    call.isEnded = false
    this.#finish(call)
  }

  /** Closes the connection, and fails the calls in progress. */
  close(): void {
    this.#fail(new Error('the client closed the connection'))
  }

  #openStream(call: Call): void {
    call.id = this.#nextId
    this.#nextId += 2
    call.sendWindow = this.#initialSendWindow
    this.#calls.set(call.id, call)
    this.#output.write(FrameType.HEADERS, Flag.END_HEADERS, call.id, this.#headers.block(call.path))
  }

  #sendableBytes(call: Call): number {
    return Math.min(FRAME_BYTES_MAX, call.sendWindow, this.#sendWindow)
  }

  #dataFrame(call: Call, length: number, isLast: boolean): number {
    call.sendWindow -= length
    this.#sendWindow -= length
    call.isEnded = isLast
    return this.#output.frame(FrameType.DATA, isLast ? Flag.END_STREAM : 0, call.id, length)
  }

  #sendUnsent(call: Call): void {
    const { unsent } = call
    while (unsent.length > 0) {
      const bytes = unsent[0]!
      const length = Math.min(bytes.length, this.#sendableBytes(call))
      if (length <= 0) return
      if (length === bytes.length) unsent.shift()
      else unsent[0] = bytes.subarray(length)
      const at = this.#dataFrame(call, length, call.isEnding && unsent.length === 0)
      bytes.copy(this.#output.bytes, at, 0, length)
    }
    this.#blocked.delete(call)
  }

  #read(chunk: Buffer): true {
    try {
      this.#frames.push(chunk)
      while (this.#frames.next()) this.#onFrame()
      for (const call of this.#blocked) this.#sendUnsent(call)
    } catch (error) {
      this.#fail(error as Error)
    }
    return true
  }

  #onFrame(): void {
    const { type, flags, streamId, bytes, from, to } = this.#frames
    const call = this.#calls.get(streamId)
    const isAck = (flags & Flag.ACK) !== 0
    if (type <= FrameType.HEADERS && flags & (Flag.PADDED | Flag.PRIORITY))
      throw new Error('the server sent padding or a priority, which this client does not support')
    if (type === FrameType.DATA) this.#onData(call)
    else if (type === FrameType.HEADERS) this.#onHeaders(call)
    else if (type === FrameType.WINDOW_UPDATE) {
      if (streamId === 0) this.#sendWindow += bytes.readUInt32BE(from)
      else if (call !== undefined) call.sendWindow += bytes.readUInt32BE(from)
    } else if (type === FrameType.SETTINGS && !isAck) this.#onSettings()
    else if (type === FrameType.PING && !isAck)
      this.#output.write(type, Flag.ACK, 0, bytes.subarray(from, to))
    else if (type === FrameType.RST_STREAM && call !== undefined) {
      call.isEnded = true
      this.#finish(call, new Error(`${call.path} was reset with code ${bytes.readUInt32BE(from)}`))
    } else if (type === FrameType.GOAWAY && bytes.readUInt32BE(from + 4) !== Http2ErrorCode.NO_ERROR)
      throw new Error(`the server sent GOAWAY: ${bytes.toString('utf8', from + 8, to)}`)
  }

  #onData(call: Call | undefined): void {
    const { flags, bytes, from, to } = this.#frames
    this.#unacknowledgedBytes += to - from
    if (this.#unacknowledgedBytes >= CONNECTION_WINDOW_BYTES / 4) {
      this.#output.writeInteger(FrameType.WINDOW_UPDATE, 0, this.#unacknowledgedBytes)
      this.#unacknowledgedBytes = 0
    }
    if (call === undefined) return
    if (flags & Flag.END_STREAM) throw new Error(`${call.path} ended without a status`)
    call.unacknowledgedBytes += to - from
    if (call.unacknowledgedBytes >= STREAM_WINDOW_BYTES / 4) {
      this.#output.writeInteger(FrameType.WINDOW_UPDATE, call.id, call.unacknowledgedBytes)
      call.unacknowledgedBytes = 0
    }
    call.reader.push(bytes, from, to)
  }

  #onHeaders(call: Call | undefined): void {
    const { flags, bytes, from, to } = this.#frames
    if (!(flags & Flag.END_HEADERS)) throw new Error('the response headers do not fit in one frame')
    // The headers of a cancelled call are decoded too, because they can change the HPACK table.
    const fields = this.#decoder.decode(bytes, from, to, HEADER_BYTES_MAX) ?? []
    if (call === undefined || !(flags & Flag.END_STREAM)) return
    const status = fields.find(({ name }) => name === 'grpc-status')?.value
    if (status !== '0') {
      const details = fields.find(({ name }) => name === 'grpc-message')?.value ?? ''
      this.#finish(call, new StatusError(Number(status), call.path, decodeURIComponent(details)))
    } else if (call.reader.isInsideMessage)
      this.#finish(call, new Error(`${call.path} ended inside a message`))
    else this.#finish(call)
  }

  #onSettings(): void {
    const { bytes, from, to } = this.#frames
    for (let at = from; at < to; at += 6) {
      const [setting, value] = [bytes.readUInt16BE(at), bytes.readUInt32BE(at + 2)]
      if (setting === Setting.MAX_CONCURRENT_STREAMS) this.#streamsMax = value
      if (setting !== Setting.INITIAL_WINDOW_SIZE) continue
      for (const call of this.#calls.values()) call.sendWindow += value - this.#initialSendWindow
      this.#initialSendWindow = value
    }
    this.#output.write(FrameType.SETTINGS, Flag.ACK, 0, EMPTY)
    this.#handshake.resolve()
  }

  #finish(call: Call, error?: Error): void {
    if (!call.isEnded) this.#output.writeInteger(FrameType.RST_STREAM, call.id, Http2ErrorCode.CANCEL)
    call.isEnded = true
    this.#calls.delete(call.id)
    this.#blocked.delete(call)
    if (error === undefined) call.resolve()
    else call.reject(error)
    if (this.#waiting.length > 0) this.#openStream(this.#waiting.shift()!)
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#socket.destroy()
    for (const call of [this.#handshake, ...this.#calls.values(), ...this.#waiting.splice(0)]) {
      call.reject(error)
      this.#calls.delete(call.id)
    }
  }
}

function writeMessage(message: Uint8Array, target: Buffer, at: number): void {
  target[at] = 0
  target.writeUInt32BE(message.length, at + 1)
  target.set(message, at + PREFIX_BYTES)
}

function ignore(): void {}
