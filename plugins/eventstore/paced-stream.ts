import type { Clock } from '../../src/kernel/index.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { retainableSlice } from '../../src/wire/http2/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { ReadLimits } from './read-limits.js'
import type { Task } from './turns.js'

export interface PacedStreamOptions {
  readonly clock: Clock
  readonly stallTimeoutMs: number
  readonly readLimits: ReadLimits
  /** The memory that a request takes until its answer ends. Absent: too little to count. */
  readonly heldBytes?: (request: Buffer) => number
  /** True: the client may pause for any time. So its large events take no turn, which would keep other calls waiting. */
  readonly isEndless?: boolean
}

/** Messages, or a wait for further ones, during which the answer holds no turn. */
type Piece = readonly Buffer[] | { readonly until: Promise<void> }
type Pieces = AsyncIterator<Piece>
type Outcome = 'sent' | 'largeFollows' | 'over'

/**
 * Sends one answer in pieces, as fast as the client reads them. Fails the call when the client reads nothing for `stallTimeoutMs`.
 * An empty piece announces a large one.
 */
export class PacedStream implements StreamListener {
  #cancelled = false
  #isBehind = false
  /** Ends the current wait: for a turn, or for the client. */
  #resume: (() => void) | undefined
  readonly #task: Task

  constructor(
    private readonly call: StreamCall,
    private readonly options: PacedStreamOptions,
    private readonly answer: (request: Buffer) => AsyncIterable<Piece>
  ) {
    this.#task = { caller: call.peer, begin: () => this.#resume?.() }
  }

  onMessage(request: Buffer): void {
    this.#send(retainableSlice(request)).then(
      () => this.call.end(),
      (error: unknown) => this.call.fail(error)
    )
  }

  onHalfClose(): void {}

  onCancel(): void {
    this.#cancelled = true
    this.#resume?.()
  }

  onDrain(): void {
    if (!this.#isBehind) return
    this.#isBehind = false
    this.#resume?.()
  }

  async #send(request: Buffer): Promise<void> {
    const pieces = this.answer(request)[Symbol.asyncIterator]()
    const { requests } = this.options.readLimits
    const heldBytes = this.options.heldBytes?.(request)
    if (heldBytes !== undefined && !requests.tryAcquire(this.call.peer, heldBytes))
      throw new ServerError(
        'AXONIQ-1900',
        `The criteria of open reads take ${requests.usedBytes} bytes already: close some reads, or try again later`
      )
    try {
      let outcome: Outcome = 'sent'
      while (outcome !== 'over')
        outcome = await (outcome === 'sent' ? this.#sendPiece(pieces) : this.#sendLarge(pieces))
    } finally {
      if (heldBytes !== undefined) requests.release(this.call.peer, heldBytes)
      await pieces.return?.()
    }
  }

  async #sendLarge(pieces: Pieces): Promise<Outcome> {
    const { largeEvents } = this.options.readLimits
    if (!largeEvents.take(this.call.peer, this.#task)) await this.#awaitTurn()
    try {
      return await this.#sendPiece(pieces)
    } finally {
      largeEvents.give(this.call.peer, this.#task)
    }
  }

  async #sendPiece(pieces: Pieces): Promise<Outcome> {
    const { reads } = this.options.readLimits
    if (!reads.take(this.call.context, this.#task)) await this.#awaitTurn()
    let idle: Promise<void> | undefined
    try {
      if (this.#cancelled) return 'over'
      const piece = await pieces.next()
      if (piece.done || this.#cancelled) return 'over'
      if ('until' in piece.value) idle = piece.value.until
      else if (piece.value.length === 0 && !this.options.isEndless) return 'largeFollows'
      // The whole piece is written, because the transport counts what waits there. Nothing would count it here.
      else for (const message of piece.value) this.#isBehind = !this.call.write(message) || this.#isBehind
    } finally {
      reads.give(this.call.context, this.#task)
    }
    if (idle !== undefined) await idle
    if (this.#isBehind && !this.#cancelled) await this.#awaitClient()
    return 'sent'
  }

  /** Goes on in a later turn of the event loop, so that a long line of reads does not block it. */
  #awaitTurn(): Promise<void> {
    return new Promise(resolve => {
      this.#resume = () => setImmediate(resolve)
      if (this.#cancelled) resolve()
    })
  }

  #awaitClient(): Promise<void> {
    const { clock, stallTimeoutMs, isEndless } = this.options
    return new Promise((resolve, reject) => {
      this.#resume = resolve
      if (isEndless) return
      const timer = clock.after(stallTimeoutMs, () =>
        reject(
          new ServerError(
            'AXONIQ-6002',
            `The client read no event for ${stallTimeoutMs} ms (axoniq.axonserver.event.aggregate.timeout): read faster, or raise this limit`
          )
        )
      )
      this.#resume = () => {
        timer.cancel()
        resolve()
      }
    })
  }
}
