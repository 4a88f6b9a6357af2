import { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Codec, Rpc } from '../../wire/generated/rpcs.js'
import type { CallFailure, Channel, ChannelCall, ChannelListener } from '../channel.js'
import { ConnectionError, MyelinError, toError } from '../errors.js'
import { Monitor, onAbort, type Signals } from './waiting.js'

/** The call is paused while this many bytes of responses are unread. */
const UNREAD_BYTES_MAX = 1024 * 1024
/** The call fails if this many bytes are written despite backpressure. */
const UNSENT_BYTES_MAX = 64 * 1024 * 1024
/** Counted for each message, so that the number of empty messages is bounded too. */
const MESSAGE_OVERHEAD_BYTES = 128
const KEPT_WRITER_BYTES_MAX = 64 * 1024

/** One call on a channel, with typed messages, and responses that are pulled instead of pushed. */
export class Call<Request, Response> {
  /** The encoded size of the response that was read last. */
  responseBytes = 0
  readonly #monitor = new Monitor()
  readonly #unread: Buffer[] = []
  #unreadBytes = 0
  #unsentBytes = 0
  #isPaused = false
  #isMoving = false
  #transport: ChannelCall | undefined
  #outcome: 'open' | 'succeeded' | { readonly error: unknown } = 'open'
  #onMove: (() => void) | undefined
  #stopListening = () => {}

  private constructor(
    private readonly rpc: Rpc<Request, Response>,
    private readonly signals: Signals
  ) {}

  /** Opens a call that is cancelled when one of the signals is aborted. A rejection guarantees that nothing was sent. */
  static async open<Request, Response>(
    channel: Pick<Channel, 'open'>,
    rpc: Rpc<Request, Response>,
    signals: Signals = []
  ): Promise<Call<Request, Response>> {
    const call = new Call(rpc, signals)
    await call.#start(channel)
    return call
  }

  get isOpen(): boolean {
    return this.#outcome === 'open'
  }

  /** Sends a request, unless the call has ended. */
  write(request: Request): void {
    this.writeEncoded(encode(this.rpc.request, request))
  }

  writeEncoded(request: Buffer): void {
    if (!this.isOpen) return
    if (this.#unsentBytes > UNSENT_BYTES_MAX)
      this.cancel(
        new MyelinError('AXONIQ-1900', 'More than 64 MiB are waiting to be sent. Await each emit()')
      )
    else if (!this.#transport!.write(request)) this.#unsentBytes += request.length + MESSAGE_OVERHEAD_BYTES
  }

  /** Returns a promise if the channel applies backpressure. It resolves once writing may continue, or the call has ended. */
  drained(): Promise<void> | undefined {
    if (this.#unsentBytes === 0) return undefined
    return this.#monitor.until(() => this.#unsentBytes === 0 || !this.isOpen)
  }

  /** Half-closes the call. */
  end(): void {
    if (this.isOpen) this.#transport!.end()
  }

  /** Returns the next response, or undefined once the call has succeeded. Throws once it has failed. */
  async read(): Promise<Response | undefined> {
    if (this.#unread.length === 0) await this.#readable()
    return this.#take()
  }

  /** Half-closes the call, and returns its only response. */
  async response(): Promise<Response> {
    this.end()
    const response = await this.read()
    if (response === undefined) throw new ConnectionError(`${this.rpc.path} ended without a response`)
    if (this.isOpen) this.#transport!.pull?.()
    return response
  }

  /** Yields the responses, and cancels the call if the consumer stops early. */
  [Symbol.asyncIterator](): AsyncIterator<Response> {
    return {
      next: async () => {
        try {
          if (this.#unread.length === 0) await this.#readable()
          // A call that has ended no longer listens to its signals, but may still have unread responses.
          if (!this.isOpen) for (const signal of this.signals) signal?.throwIfAborted()
          const value = this.#take()
          return value === undefined ? { done: true, value } : { value }
        } catch (error) {
          this.cancel(error)
          throw error
        }
      },
      return: async () => {
        this.cancel()
        return { done: true, value: undefined }
      }
    }
  }

  /** Ends the call. Its reader gets the responses that have already arrived only if the call had ended before. */
  cancel(error?: unknown): void {
    if (!this.isOpen) return
    this.#unread.length = 0
    this.#finish({ error })
    this.#transport?.cancel()
  }

  /** Sets what happens when the call's connection is about to close. By default, the call continues for as long as it can. */
  onMove(callback: () => void): void {
    this.#onMove = callback
    if (this.#isMoving) callback()
  }

  async #start(channel: Pick<Channel, 'open'>): Promise<void> {
    this.#stopListening = onAbort(this.signals, reason => this.cancel(reason))
    this.#throwIfFailed()
    void this.#connect(channel)
    await this.#monitor.until(() => this.#transport !== undefined || !this.isOpen)
    this.#throwIfFailed()
  }

  async #connect(channel: Pick<Channel, 'open'>): Promise<void> {
    let isEnded = false
    const listener: ChannelListener = {
      onMessage: message => this.#receive(message),
      onDrain: () => {
        this.#unsentBytes = 0
        this.#monitor.notify()
      },
      onEnd: (failure?: CallFailure) => {
        isEnded = true
        if (this.isOpen) this.#finish(failure === undefined ? 'succeeded' : { error: toError(failure) })
      },
      onMove: () => {
        this.#isMoving = true
        if (this.isOpen) this.#onMove?.()
      }
    }
    try {
      this.#transport = await channel.open(this.rpc.path, listener)
      if (!this.isOpen && !isEnded) this.#transport.cancel()
      this.#monitor.notify()
    } catch (error) {
      this.cancel(error)
    }
  }

  #readable(): Promise<void> {
    if (this.isOpen) this.#transport!.pull?.()
    return this.#monitor.until(() => this.#unread.length > 0 || !this.isOpen)
  }

  #take(): Response | undefined {
    const message = this.#unread.shift()
    if (message === undefined) {
      this.#throwIfFailed()
      return undefined
    }
    this.responseBytes = message.length
    this.#unreadBytes -= message.length + MESSAGE_OVERHEAD_BYTES
    if (this.#isPaused && this.#unreadBytes < UNREAD_BYTES_MAX / 2 && this.isOpen) {
      this.#isPaused = false
      this.#transport!.resume()
    }
    return this.rpc.response.decode(message)
  }

  #receive(message: Buffer): void {
    if (!this.isOpen) return
    this.#unread.push(message)
    this.#unreadBytes += message.length + MESSAGE_OVERHEAD_BYTES
    if (this.#unreadBytes >= UNREAD_BYTES_MAX && !this.#isPaused && this.#transport !== undefined) {
      this.#isPaused = true
      this.#transport.pause()
    }
    this.#monitor.notify()
  }

  #finish(outcome: 'succeeded' | { readonly error: unknown }): void {
    this.#outcome = outcome
    this.#stopListening()
    this.#monitor.notify()
  }

  #throwIfFailed(): void {
    if (typeof this.#outcome === 'object') throw this.#outcome.error
  }
}

/** `Codec` is public, and so omits the writer, whose class differs between ES modules and CommonJS. */
interface GeneratedCodec<T> {
  encode(message: T, writer: BinaryWriter): { finish(): Uint8Array }
}

/** A new writer allocates several buffers as it grows, which takes longer than the encoding. */
let idleWriter: BinaryWriter | undefined

export function encode<T>(codec: Codec<T>, message: T): Buffer {
  const writer = idleWriter ?? new BinaryWriter()
  // After an exception, it holds part of a message.
  idleWriter = undefined
  const bytes = (codec as GeneratedCodec<T>).encode(message, writer).finish()
  if (bytes.length <= KEPT_WRITER_BYTES_MAX) idleWriter = writer
  return asBuffer(bytes)
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
