import type { Clock } from '../../src/kernel/index.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { keepable } from '../../src/wire/http2/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { ReadLimits } from './read-limits.js'
import type { Task } from './turns.js'

export interface PacedStreamOptions {
  readonly clock: Clock
  readonly stallTimeoutMs: number
  readonly readLimits: ReadLimits
}

type Pieces = AsyncIterator<readonly Buffer[]>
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
    private readonly answer: (request: Buffer) => AsyncIterable<readonly Buffer[]>
  ) {
    this.#task = { caller: call.peer, begin: () => this.#resume?.() }
  }

  onMessage(request: Buffer): void {
    this.#send(keepable(request)).then(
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
    try {
      let outcome: Outcome = 'sent'
      while (outcome !== 'over')
        outcome = await (outcome === 'sent' ? this.#sendPiece(pieces) : this.#sendLarge(pieces))
    } finally {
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
    try {
      if (this.#cancelled) return 'over'
      const piece = await pieces.next()
      if (piece.done || this.#cancelled) return 'over'
      if (piece.value.length === 0) return 'largeFollows'
      // The whole piece is written, because the transport counts what waits there. Nothing would count it here.
      for (const message of piece.value) this.#isBehind = !this.call.write(message) || this.#isBehind
    } finally {
      reads.give(this.call.context, this.#task)
    }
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
    const { clock, stallTimeoutMs } = this.options
    return new Promise((resolve, reject) => {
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
