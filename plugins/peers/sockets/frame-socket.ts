import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { formatAddress, reasonOf } from '../../../src/kernel/index.js'
import {
  encodePong,
  encodeRefusal,
  FrameKind,
  FrameReader,
  lengthPrefix,
  MalformedFrameError,
  type ParsedFrame,
  parseFrameHeader
} from '../../../src/peers/index.js'

/** A socket error. For TLS errors, `reason` tells the operator what to do. */
export type SocketError = NodeJS.ErrnoException & { readonly reason?: string }

/** One end of a TCP connection. */
interface Endpoint {
  readonly ip: string
  /** `ip:port`, in a form that is the same on both machines. */
  readonly text: string
}

export interface FrameSocketEvents {
  onFrame(frame: ParsedFrame): void
  /** Called when the socket is writable again after `write` returned false. */
  onDrain(): void
  /** Called when the input is not a valid frame. The listener must close the connection. */
  onMalformed(error: MalformedFrameError): void
  /** Called once when the connection has closed, regardless of which side closed it. */
  onEnd(error: SocketError | undefined): void
}

/** High-water mark of the socket's write buffer: large enough to saturate a fast link, but small enough to detect a slow link. */
const UNSENT_BYTES_MAX = 1024 * 1024
/** Frames up to this size are copied into one buffer with their length prefix, which is cheaper than writing two buffers. */
const COPY_BYTES_MAX = 16 * 1024
/** How long the peer has to read the last frame and close its side of the connection. */
const LAST_FRAME_MS_MAX = 1000
/** Interval of the unsolicited pongs that a paused connection sends. */
const PAUSED_PONG_MS = 250

/**
 * Sends and receives frames on one socket. Frames are written immediately, so that a leader can fsync in parallel with its followers (Raft
 * dissertation §10.2.1).
 */
export class FrameSocket {
  readonly #reader = new FrameReader((bytes, start, end) => this.#onFrame(bytes, start, end))
  #isBackpressured = false
  #isClosed = false
  #error: SocketError | undefined
  #pongTimer: NodeJS.Timeout | undefined
  #isPongPending = false

  constructor(
    private readonly socket: Socket,
    private readonly events: FrameSocketEvents
  ) {
    socket.on('data', (bytes: Buffer) => this.#onBytes(bytes))
    socket.on('drain', () => this.#onDrain())
    socket.on('error', error => {
      this.#error ??= error
    })
    socket.on('close', () => this.#end())
  }

  get peer(): string {
    return `${this.socket.remoteAddress}:${this.socket.remotePort}`
  }

  /** This end of the connection, once it is established. */
  get local(): Endpoint | undefined {
    return endpointOf(this.socket.localAddress, this.socket.localPort)
  }

  /** The other end of the connection, once it is established. */
  get remote(): Endpoint | undefined {
    return endpointOf(this.socket.remoteAddress, this.socket.remotePort)
  }

  /** The TLS channel binding (RFC 9266), a value known only to the two ends of the connection. Empty without TLS. */
  get binding(): string {
    const { socket } = this
    if (!(socket instanceof TLSSocket)) return ''
    return socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0)).toString('hex')
  }

  /** Total bytes received. The peer is alive as long as this number keeps growing. */
  get bytesRead(): number {
    return this.socket.bytesRead
  }

  /** Bytes written but not yet accepted by the operating system. */
  get unsentBytes(): number {
    return this.socket.writableLength
  }

  /** Sends a frame. Returns false on backpressure. The frame is still sent, but the caller should wait for `onDrain` to send more. */
  write(frame: Buffer): boolean {
    const { socket } = this
    if (this.#isClosed || !socket.writable) return true
    if (frame.length <= COPY_BYTES_MAX) socket.write(Buffer.concat([lengthPrefix(frame), frame]))
    else {
      socket.cork()
      socket.write(lengthPrefix(frame))
      socket.write(frame)
      socket.uncork()
    }
    return this.#checkWritable()
  }

  /** Sends frames that already have their length prefixes, in one system call. */
  writeAll(buffers: readonly Buffer[]): boolean {
    const { socket } = this
    if (this.#isClosed || !socket.writable) return true
    const isOne = buffers.length === 1
    if (!isOne) socket.cork()
    for (const buffer of buffers) socket.write(buffer)
    if (!isOne) socket.uncork()
    return this.#checkWritable()
  }

  /**
   * Stops reading. A paused connection cannot see the peer's pings, so it sends unsolicited pongs to show that it is alive. The first pong
   * is sent immediately. Otherwise a series of short pauses could pass without any pong.
   */
  pause(): void {
    this.socket.pause()
    if (this.#isClosed || this.#pongTimer !== undefined) return
    this.#sendPong()
    this.#pongTimer = setInterval(() => this.#sendPong(), PAUSED_PONG_MS).unref()
  }

  resume(): void {
    this.#stopPongs()
    this.socket.resume()
  }

  /** Closes the connection after all written data has been sent. */
  finish(): void {
    this.socket.end()
  }

  /** Closes the connection and sends the reason to the peer. */
  refuse(error: unknown): void {
    this.endWith(encodeRefusal(reasonOf(error)))
  }

  /** Sends a last frame and closes the connection. The socket is destroyed after `LAST_FRAME_MS_MAX` even if the peer keeps it open. */
  endWith(frame: Buffer): void {
    if (this.#isClosed) return
    this.write(frame)
    this.socket.end()
    this.#end()
    // Discard further input: closing a socket with unread data sends a TCP reset, which could lose the last frame.
    this.socket.resume()
    setTimeout(() => this.socket.destroy(), LAST_FRAME_MS_MAX).unref()
  }

  destroy(): void {
    this.socket.destroy()
  }

  /** Returns whether writing may continue. After returning false, it keeps doing so until `onDrain`, which the writer is waiting for. */
  #checkWritable(): boolean {
    if (this.socket.writableLength >= UNSENT_BYTES_MAX) this.#isBackpressured = true
    return !this.#isBackpressured
  }

  #onBytes(bytes: Buffer): void {
    if (this.#isClosed) return
    try {
      this.#reader.read(bytes)
    } catch (error) {
      if (!(error instanceof MalformedFrameError)) throw error
      this.events.onMalformed(error)
    }
  }

  #onFrame(bytes: Buffer, start: number, end: number): void {
    // The previous frame may have closed the connection.
    if (this.#isClosed || this.socket.destroyed) return
    const frame = parseFrameHeader(bytes, start, end)
    if (frame.kind === FrameKind.ping) this.#sendPong()
    else this.events.onFrame(frame)
  }

  /** Sends a pong unless one is already pending. Otherwise a peer could exhaust memory by sending pings and never reading. */
  #sendPong(): void {
    if (this.#isPongPending || !this.socket.writable) return
    this.#isPongPending = true
    const pong = encodePong()
    this.socket.write(Buffer.concat([lengthPrefix(pong), pong]), () => {
      this.#isPongPending = false
    })
  }

  #onDrain(): void {
    if (!this.#isBackpressured) return
    this.#isBackpressured = false
    if (!this.#isClosed) this.events.onDrain()
  }

  #end(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#stopPongs()
    this.events.onEnd(this.#error)
  }

  #stopPongs(): void {
    clearInterval(this.#pongTimer)
    this.#pongTimer = undefined
  }
}

function endpointOf(address: string | undefined, port: number | undefined): Endpoint | undefined {
  if (address === undefined || port === undefined) return undefined
  // A socket that serves both families shows IPv4 addresses in IPv6 form (RFC 4291 §2.5.5.2).
  const ip = address.replace(/^::ffff:(?=\d+\.)/i, '')
  // The zone of a link-local address names an interface of this machine.
  return { ip, text: formatAddress(ip.replace(/%.*/, ''), port) }
}
