import type { GroupPosition, StateSink } from '../ports.js'
import type { FrameStream } from './frame-stream.js'
import {
  decodeChunkFrame,
  decodeFrameNumber,
  encodeNumberFrame,
  TransferFrameKind,
  unexpectedFrameError
} from './frames.js'
import { TransferFailure, toTransferFailure } from './transfer-failure.js'

export interface StateReceiverOptions {
  readonly frames: FrameStream
  readonly self: number
  readonly accept: (position: GroupPosition, manifest: Buffer) => Promise<StateSink>
  readonly install: (commit: () => Promise<void>, position: GroupPosition) => Promise<void>
  readonly onChunk: (bytes: number) => void
}

/** Runs the receiving side of one state transfer. This node's state is unchanged until the new one is installed atomically. */
export class StateReceiver {
  chunks = 0
  bytes = 0

  constructor(private readonly options: StateReceiverOptions) {}

  async run(): Promise<GroupPosition> {
    const { frames, accept, install } = this.options
    const position = this.#ownPosition(await this.#readBlob())
    const manifest = await this.#readBlob()
    const sink = await this.#runLocally(() => accept(position, manifest))
    let isCommitted = false
    try {
      const have = await this.#runLocally(() => sink.begin(manifest))
      await frames.writeBlob(TransferFrameKind.have, have)
      await this.#receiveChunks(sink)
      await this.#runLocally(() => install(() => sink.commit(position), position))
      isCommitted = true
    } finally {
      if (!isCommitted) await sink.abort()
    }
    // Ignore a failure here: the state is installed, and the peer will learn that from later Raft messages.
    await frames.write(encodeNumberFrame(TransferFrameKind.installed)).catch(() => {})
    return position
  }

  async #receiveChunks(sink: StateSink): Promise<void> {
    const { frames, onChunk } = this.options
    for (;;) {
      const frame = await frames.read()
      if (frame[0] === TransferFrameKind.end && decodeFrameNumber(frame) === this.chunks) return
      if (frame[0] === TransferFrameKind.refused)
        throw new TransferFailure('refused', (await frames.readBlob(frame)).toString('utf8'))
      if (frame[0] !== TransferFrameKind.chunk) throw unexpectedFrameError(frame)
      const { number, bytes } = decodeChunkFrame(frame)
      if (number !== this.chunks + 1)
        throw new TransferFailure(
          'broken',
          `Chunk ${number} of the state transfer arrived out of order, after chunk ${this.chunks}`
        )
      await this.#runLocally(() => sink.write(bytes))
      this.chunks = number
      this.bytes += bytes.length
      onChunk(bytes.length)
      await frames.write(encodeNumberFrame(TransferFrameKind.ack, number))
    }
  }

  async #readBlob(): Promise<Buffer> {
    const first = await this.options.frames.read()
    if (first[0] !== TransferFrameKind.begin) throw unexpectedFrameError(first)
    return this.options.frames.readBlob(first)
  }

  /** Parses the position sent by the peer, and sets `membership.self` to this node's member id. */
  #ownPosition(bytes: Buffer): GroupPosition {
    const position = JSON.parse(bytes.toString('utf8')) as GroupPosition
    const { membership } = position
    return membership === undefined
      ? position
      : { ...position, membership: { ...membership, self: this.options.self } }
  }

  /** Runs a local step of the transfer. If the step fails, sends the error message to the peer. */
  async #runLocally<T>(task: () => Promise<T>): Promise<T> {
    try {
      return await task()
    } catch (error) {
      const failure = toTransferFailure(error, 'failed')
      await this.options.frames.writeRefusal(failure).catch(() => {})
      throw failure
    }
  }
}
