import type { Throttle } from '../../kernel/index.js'
import type { StateSource } from '../ports.js'
import type { FrameStream } from './frame-stream.js'
import {
  decodeFrameNumber,
  encodeChunkFrame,
  encodeNumberFrame,
  TransferFrameKind,
  unexpectedFrameError
} from './frames.js'
import { TransferFailure, toTransferFailure, withFailureReason } from './transfer-failure.js'

export interface StateSenderOptions {
  readonly frames: FrameStream
  readonly source: StateSource
  /** Limits the bytes per second across all outgoing streams of the node. */
  readonly throttle: Throttle
  readonly windowChunks: number
  readonly stallMs: number
  readonly installMs: number
  readonly onChunk: (bytes: number) => void
}

/** Runs the sending side of one state transfer. It sends only missing chunks, and keeps at most `windowChunks` of them in flight. */
export class StateSender {
  chunks = 0
  bytes = 0
  #acknowledged = 0
  #installed = false
  #wake: () => void = () => {}
  #fail: (failure: TransferFailure) => void = () => {}
  /** This promise rejects if the peer declines the transfer, or if reading from the stream fails. */
  readonly #failure: Promise<never>

  constructor(private readonly options: StateSenderOptions) {
    this.#failure = new Promise((_, reject) => {
      this.#fail = reject
    })
    this.#failure.catch(() => {})
  }

  async run(): Promise<void> {
    const { frames, installMs } = this.options
    const have = await this.#offer()
    void this.#listen()
    await this.#sendChunks(have)
    await this.#until(() => this.#acknowledged === this.chunks)
    await this.#raceFailure(frames.write(encodeNumberFrame(TransferFrameKind.end, this.chunks)))
    await this.#until(() => this.#installed, installMs)
  }

  async #offer(): Promise<Buffer> {
    const { frames, source, installMs } = this.options
    const position = Buffer.from(JSON.stringify(source.position), 'utf8')
    await frames.writeBlob(TransferFrameKind.begin, position)
    await frames.writeBlob(TransferFrameKind.begin, source.manifest)
    // The peer may need time to verify the data that it already has.
    const response = await frames.read(installMs)
    if (response[0] === TransferFrameKind.have) return frames.readBlob(response)
    throw response[0] === TransferFrameKind.refused
      ? await this.#refusal(response)
      : unexpectedFrameError(response)
  }

  async #sendChunks(have: Buffer): Promise<void> {
    const { frames, source, throttle, windowChunks, stallMs, onChunk } = this.options
    const chunks = source.chunks(have)[Symbol.asyncIterator]()
    try {
      for (;;) {
        const next = await this.#raceFailure(
          frames.within(
            withFailureReason('failed', chunks.next()),
            stallMs,
            'this node could not read its own state'
          )
        )
        if (next.done === true) return
        await this.#raceFailure(throttle.wait(next.value.length))
        await this.#until(() => this.chunks - this.#acknowledged < windowChunks)
        await this.#raceFailure(frames.write(encodeChunkFrame({ number: ++this.chunks, bytes: next.value })))
        this.bytes += next.value.length
        onChunk(next.value.length)
      }
    } finally {
      // Not awaited, because the iterator may still be stuck in the read that timed out.
      chunks.return?.().catch(() => {})
    }
  }

  /** Reads the peer's responses until it has installed the state or the stream fails. */
  async #listen(): Promise<void> {
    const { frames, installMs } = this.options
    try {
      while (!this.#installed) {
        const frame = await frames.read(installMs)
        if (frame[0] === TransferFrameKind.ack) this.#acknowledge(decodeFrameNumber(frame))
        else if (frame[0] === TransferFrameKind.installed) this.#installed = true
        else
          throw frame[0] === TransferFrameKind.refused
            ? await this.#refusal(frame)
            : unexpectedFrameError(frame)
        this.#wake()
      }
    } catch (error) {
      this.#fail(toTransferFailure(error, 'broken'))
    }
  }

  #acknowledge(number: number): void {
    if (number < this.#acknowledged || number > this.chunks)
      throw new TransferFailure(
        'broken',
        `The peer acknowledged chunk ${number} out of sequence (${this.chunks} sent)`
      )
    this.#acknowledged = number
  }

  /** Waits until a response from the peer satisfies the condition. Each response resets the timeout. */
  async #until(condition: () => boolean, ms = this.options.stallMs): Promise<void> {
    while (!condition()) {
      const woken = new Promise<void>(resolve => {
        this.#wake = resolve
      })
      await this.#raceFailure(this.options.frames.within(woken, ms, 'the peer acknowledged nothing'))
    }
  }

  #raceFailure<T>(promise: Promise<T>): Promise<T> {
    return Promise.race([promise, this.#failure])
  }

  async #refusal(frame: Buffer): Promise<TransferFailure> {
    return new TransferFailure('refused', (await this.options.frames.readBlob(frame)).toString('utf8'))
  }
}
