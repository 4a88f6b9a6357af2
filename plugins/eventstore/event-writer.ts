import type { StreamCall } from '../../src/wire/grpc/index.js'
import type { Task, Turns } from './turns.js'

/** Events from this size on wait for a turn. */
const LARGE_EVENT_BYTES = 512 * 1024

/** Writes the events of one stream. All streams of a connection get a new event at once, so they take turns with large ones. */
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

  /** False: an event of this size must wait for `resume`. */
  hasRoomFor(bytes: number): boolean {
    if (bytes < LARGE_EVENT_BYTES) return true
    if (this.#turn === 'none') this.#turn = this.turns.take(this.caller, this) ? 'taken' : 'awaited'
    return this.#turn === 'taken'
  }

  /** False: further events must wait for `resume`. */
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

  /** Must be called when the call ends. */
  endTurn(): void {
    if (this.#turn === 'none') return
    this.#turn = 'none'
    this.turns.give(this.caller, this)
  }
}
