import { type Clock, defaultNumber, type Logger, reasonOf, Throttle } from '../../kernel/index.js'
import { RefusalLog } from '../../peers/index.js'
import type { Index } from '../core/index.js'
import type { GroupPosition, PeerStream, StateSink, StateSource } from '../ports.js'
import { FrameStream } from './frame-stream.js'
import { StateReceiver } from './state-receiver.js'
import { StateSender } from './state-sender.js'
import { type FailureReason, TransferFailure, toTransferFailure } from './transfer-failure.js'
import { encodeTransferHeader, type TransferHeader } from './transfer-header.js'
import { TransferSlots } from './transfer-slots.js'

export interface TransferLimits {
  /** Maximum number of concurrent outgoing and incoming transfers of large states. */
  readonly outMax: number
  readonly inMax: number
  /** The same limits for small states. Each outgoing transfer holds a connection and a state store iterator for each key type. */
  readonly smallOutMax: number
  readonly smallInMax: number
  /** Maximum number of unacknowledged chunks (`axoniq.axonserver.replication.snapshot-flow-buffer`). */
  readonly windowChunks: number
  /** Combined rate limit for all outgoing transfers, or 0 for no limit. */
  readonly bytesPerSecondMax: number
  /** A transfer is aborted if the peer neither accepts nor sends data for this long. */
  readonly stallMs: number
  /** Time that the receiver is given to verify its existing data, and to install the state. */
  readonly installMs: number
}

export const TRANSFER_DEFAULTS: TransferLimits = {
  outMax: 2,
  inMax: 1,
  smallOutMax: 12,
  smallInMax: 48,
  windowChunks: defaultNumber('axoniq.axonserver.replication.snapshot-flow-buffer'),
  bytesPerSecondMax: 0,
  stallMs: 60_000,
  installMs: 300_000
}

export interface TransferStats {
  sending: number
  receiving: number
  sentChunks: number
  sentBytes: number
  receivedChunks: number
  receivedBytes: number
  completed: number
  readonly failures: Record<FailureReason, number>
}

export type TransferResult =
  | { readonly ok: true; readonly position: GroupPosition; readonly chunks: number; readonly bytes: number }
  | { readonly ok: false; readonly reason: FailureReason; readonly message: string }

type Completed = Extract<TransferResult, { ok: true }>

interface TransferRequest {
  readonly header: TransferHeader
  /** Returns why the transfer can no longer succeed, or undefined while it can. See `TransferManager.abortObsolete`. */
  obsoleteReason?(): string | undefined
}

export interface SendRequest extends TransferRequest {
  /** Always released, whether or not the transfer succeeds. */
  readonly source: StateSource
  readonly isSmall?: boolean
  open(header: Buffer): PeerStream
  /** Called after each chunk is sent. */
  onChunk?(bytes: number): void
}

export interface ReceiveRequest extends TransferRequest {
  readonly stream: PeerStream
  isSmall?(manifest: Buffer): boolean
  /** Opens the sink for an offered state. Throw to reject the state; the error message is sent to the peer. */
  accept(position: GroupPosition): Promise<StateSink>
  /** Pauses applying, calls `commit` and notifies the core. Throw to reject the state. */
  install(commit: () => Promise<void>, position: GroupPosition): Promise<void>
}

interface RunningTransfer {
  readonly request: TransferRequest
  readonly stream: PeerStream
  readonly done: Promise<unknown>
}

/** Runs the state transfers of all groups on a node. Limits the number of concurrent streams and the total outgoing rate. */
export class TransferManager {
  readonly stats: TransferStats = {
    sending: 0,
    receiving: 0,
    sentChunks: 0,
    sentBytes: 0,
    receivedChunks: 0,
    receivedBytes: 0,
    completed: 0,
    failures: { busy: 0, refused: 0, broken: 0, timeout: 0, failed: 0 }
  }
  readonly #limits: TransferLimits
  readonly #throttle: Throttle
  readonly #sources = new Set<{ readonly group: number; readonly index: Index }>()
  readonly #running = new Set<RunningTransfer>()
  /** A failed transfer is retried every second for as long as the cause persists, so only the first failure is logged. */
  readonly #failures: RefusalLog
  readonly #offerFailures: RefusalLog
  readonly #slots: Readonly<Record<'small' | 'large', TransferSlots>>
  readonly #largeOut = new Set<SendRequest>()
  readonly #largeIn = new Set<ReceiveRequest>()
  #closed = false

  constructor(
    private readonly options: {
      readonly clock: Clock
      readonly log: Logger
      readonly limits?: Partial<TransferLimits>
    }
  ) {
    this.#limits = { ...TRANSFER_DEFAULTS, ...options.limits }
    const { bytesPerSecondMax } = this.#limits
    this.#throttle = new Throttle({
      clock: options.clock,
      costMs: bytes => (bytesPerSecondMax === 0 ? 0 : (1000 * bytes) / bytesPerSecondMax),
      burstMs: 1000
    })
    const { smallOutMax, outMax } = this.#limits
    this.#slots = { small: new TransferSlots(smallOutMax), large: new TransferSlots(outMax) }
    const { log, clock } = options
    this.#failures = new RefusalLog(log, clock, 'state transfer failed')
    this.#offerFailures = new RefusalLog(log, clock, 'failed to prepare a state transfer')
  }

  /** Number of groups waiting to start an outgoing transfer. */
  get waiting(): number {
    return this.#slots.small.waiting + this.#slots.large.waiting
  }

  /**
   * Returns the pool of transfer slots. A group must acquire a slot before opening its state. Small states have a separate pool, so they
   * never wait for large states.
   */
  slots(isSmall: boolean): TransferSlots {
    return this.#slots[isSmall ? 'small' : 'large']
  }

  /**
   * Offers the state to the peer, and sends the chunks that the peer is missing. Resolves when the peer has installed the state or the
   * transfer has failed. Never rejects.
   */
  async send(request: SendRequest): Promise<TransferResult> {
    const { header, source } = request
    const pin = { group: header.group, index: source.position.index }
    this.#sources.add(pin)
    this.stats.sending++
    if (!request.isSmall) this.#largeOut.add(request)
    try {
      if (this.#closed || this.#largeOut.size > this.#limits.outMax) throw busy('sends', this.#limits.outMax)
      const stream = request.open(encodeTransferHeader(header))
      return this.#ended(header, await this.#run(request, stream, frames => this.#send(request, frames)))
    } catch (error) {
      return this.#failed(header, toTransferFailure(error, 'failed'))
    } finally {
      this.stats.sending--
      this.#largeOut.delete(request)
      this.#sources.delete(pin)
      source.release()
    }
  }

  /** Receives the state that a peer offers on a stream. If the transfer fails before the commit, this node's state is unchanged. */
  async receive(request: ReceiveRequest): Promise<TransferResult> {
    const { header, stream } = request
    this.stats.receiving++
    try {
      return this.#ended(header, await this.#run(request, stream, frames => this.#receive(request, frames)))
    } catch (error) {
      return this.#failed(header, toTransferFailure(error, 'failed'))
    } finally {
      this.stats.receiving--
    }
  }

  /**
   * Aborts the transfers that can no longer succeed. A frozen peer leaves its connection open, so its transfer would otherwise hold a slot
   * and the group's sink until `stallMs` has passed, while a quorum may be waiting for them.
   */
  abortObsolete(): void {
    for (const { request, stream } of this.#running) {
      const reason = request.obsoleteReason?.()
      if (reason !== undefined) stream.abort(abandoned(reason))
    }
  }

  /** Logs a failure to open a state for a peer. Repeated failures are logged only once. */
  logOfferFailure(group: number, peer: number, error: unknown): void {
    this.#offerFailures.refused(`${group} ${peer}`, { group, peer, reason: reasonOf(error) })
  }

  /** Returns the lowest index of any state that the group is currently sending. The receivers will need the log above that index. */
  pinnedIndex(group: number): Index | undefined {
    const indexes = [...this.#sources].filter(pin => pin.group === group).map(pin => pin.index)
    return indexes.length === 0 ? undefined : Math.min(...indexes)
  }

  /** Aborts all transfers, and waits for any installation in progress. */
  async close(): Promise<void> {
    this.#closed = true
    const closing = new TransferFailure('broken', 'This node is shutting down')
    const running = [...this.#running]
    for (const { stream } of running) stream.abort(closing)
    await Promise.allSettled(running.map(({ done }) => done))
  }

  async #send(request: SendRequest, frames: FrameStream): Promise<Completed> {
    const { source } = request
    const onChunk = (bytes: number) => {
      this.stats.sentChunks++
      this.stats.sentBytes += bytes
      request.onChunk?.(bytes)
    }
    const sender = new StateSender({ ...this.#limits, frames, source, throttle: this.#throttle, onChunk })
    await sender.run().catch((error: unknown) => this.#notifyPeer(frames, toTransferFailure(error, 'failed')))
    return { ok: true, position: source.position, chunks: sender.chunks, bytes: sender.bytes }
  }

  async #notifyPeer(frames: FrameStream, failure: TransferFailure): Promise<never> {
    if (failure.reason === 'failed') await frames.writeRefusal(failure).catch(() => {})
    throw failure
  }

  async #receive(request: ReceiveRequest, frames: FrameStream): Promise<Completed> {
    const limit = this.#limits.inMax + this.#limits.smallInMax
    const earlier = this.#supersededBy(request.header)
    if (this.#closed || this.stats.receiving - earlier.length > limit) {
      const failure = busy('receives', limit)
      await frames.writeRefusal(failure)
      throw failure
    }
    const onChunk = (bytes: number) => {
      this.stats.receivedChunks++
      this.stats.receivedBytes += bytes
    }
    const receiver = new StateReceiver({
      frames,
      self: request.header.to,
      accept: (position, manifest) => this.#accept(request, position, manifest),
      install: (commit, position) => request.install(commit, position),
      onChunk
    })
    for (const { stream } of earlier) stream.abort(abandoned('a newer transfer has replaced it'))
    await Promise.allSettled(earlier.map(({ done }) => done))
    const position = await receiver.run().finally(() => this.#largeIn.delete(request))
    return { ok: true, position, chunks: receiver.chunks, bytes: receiver.bytes }
  }

  /**
   * Returns the group's earlier incoming transfers, which must make way for this one. A leader sends one state at a time, so it has given
   * up on them, or has been deposed, even if this node has not noticed yet.
   */
  #supersededBy({ group, to, term }: TransferHeader): RunningTransfer[] {
    const isEarlier = (other: TransferHeader) =>
      other.group === group && other.to === to && other.term <= term
    return [...this.#running].filter(({ request }) => isEarlier(request.header))
  }

  #accept(request: ReceiveRequest, position: GroupPosition, manifest: Buffer): Promise<StateSink> {
    if (!request.isSmall?.(manifest)) {
      if (this.#largeIn.size >= this.#limits.inMax) throw busy('receives', this.#limits.inMax)
      this.#largeIn.add(request)
    }
    return request.accept(position)
  }

  /** Runs a transfer on the stream, and always ends or aborts the stream afterwards. */
  async #run(
    request: TransferRequest,
    stream: PeerStream,
    task: (frames: FrameStream) => Promise<Completed>
  ): Promise<Completed> {
    const done = task(new FrameStream(stream, this.options.clock, this.#limits.stallMs))
    const running = { request, stream, done }
    this.#running.add(running)
    try {
      const result = await done
      stream.end()
      return result
    } catch (error) {
      const failure = toTransferFailure(error, 'failed')
      // End the stream cleanly after a rejection, because aborting it could discard the error message on its way to the peer.
      if (failure.reason === 'broken' || failure.reason === 'timeout') stream.abort(failure)
      else stream.end()
      throw failure
    } finally {
      this.#running.delete(running)
    }
  }

  #ended(header: TransferHeader, result: Completed): TransferResult {
    const { chunks, bytes, position } = result
    this.stats.completed++
    this.options.log.info(
      { ...header, index: position.index, pieces: chunks, bytes },
      'state transfer completed'
    )
    return result
  }

  #failed(header: TransferHeader, { reason, message }: TransferFailure): TransferResult {
    this.stats.failures[reason]++
    this.#failures.refused(`${header.group} ${header.to} ${reason}`, { ...header, reason, message })
    return { ok: false, reason, message }
  }
}

/** Part of the peer protocol: `isBusy` matches this text in rejections from other nodes, so it must not change. */
const BUSY = 'groups at most at a time, or is being stopped'

/** Returns whether a transfer failed because either node was at its limit. Matches on text, because a peer sends no error code. */
export function isBusyFailure({ message }: { readonly message: string }): boolean {
  return message.endsWith(BUSY)
}

function abandoned(reason: string): TransferFailure {
  return new TransferFailure('broken', `The state transfer was abandoned, because ${reason}`)
}

function busy(what: string, limit: number): TransferFailure {
  return new TransferFailure('busy', `This node ${what} the state of ${limit} ${BUSY}`)
}
