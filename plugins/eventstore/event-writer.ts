import type { StreamCall } from '../../src/wire/grpc/index.js'
import type { Task, Turns } from './turns.js'

/** Events of at least this size need a slot before they are sent. */
const LARGE_EVENT_BYTES = 512 * 1024

/**
 * Writes the events of one stream. All streams on a connection receive a new event at the same time, so they share a limited number of
 * slots for large events.
 */
export class EventWriter implements Task {
  #turn: 'none' | 'awaited' | 'taken' | 'used' = 'none'

  constructor(
    private readonly call: StreamCall,
    private readonly turns: Turns,
    private readonly resume: () => void
  ) {}

  get caller(): string {
    return this.call.peer
  }

  /** Returns whether an event of this size can be written now. If not, it must wait for `resume`. */
  hasRoomFor(bytes: number): boolean {
    if (bytes < LARGE_EVENT_BYTES) return true
    if (this.#turn === 'none') this.#turn = this.turns.take(this.caller, this) ? 'taken' : 'awaited'
    return this.#turn === 'taken'
  }

  /** Writes a message. Returns false to apply backpressure: further events must wait for `resume`. */
  write(message: Buffer): boolean {
    const hasRoom = this.call.write(message)
    if (hasRoom || this.#turn === 'awaited') this.endTurn()
    else if (this.#turn === 'taken') this.#turn = 'used'
    return hasRoom
  }

  begin(): void {
    this.#turn = 'taken'
    this.resume()
  }

  drained(): void {
    if (this.#turn === 'used') this.endTurn()
    this.resume()
  }

  /** Releases the slot or stops waiting for one. Must be called when the call closes. */
  endTurn(): void {
    if (this.#turn === 'none') return
    this.#turn = 'none'
    this.turns.give(this.caller, this)
  }
}
