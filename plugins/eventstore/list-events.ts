import type { ContextStore, EventTracker } from '../../src/eventstore/index.js'
import { GetEventsRequest } from '../../src/wire/generated/event.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage } from '../../src/wire/index.js'
import type { ReadLimits } from './read-limits.js'
import type { Task } from './turns.js'

/** Events from this size on wait for a turn. */
const LARGE_EVENT_BYTES = 512 * 1024
/** Memory of an excluded payload type beyond its characters. */
const ENTRY_BYTES = 64
/** Longer names are not kept, so that a stream holds little memory. */
const NAME_LENGTH_MAX = 256

/** EventStore.ListEvents: the first request opens the tracker. Every request may add permits and payload types to exclude. */
export class ListEventsCall implements StreamListener, Task {
  #tracker: EventTracker | undefined
  #blacklistBytes = 0
  #turn: 'none' | 'awaited' | 'taken' | 'used' = 'none'

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore,
    private readonly limits: ReadLimits
  ) {}

  get caller(): string {
    return this.call.peer
  }

  onMessage(message: Buffer): void {
    const request = decodeMessage(GetEventsRequest, message)
    const isFirst = this.#tracker === undefined
    this.#tracker ??= this.store.track(request.trackingToken, {
      clientId: request.clientId,
      purpose: [request.processor, request.componentName]
        .filter(name => name !== '' && name.length <= NAME_LENGTH_MAX)
        .join(' of '),
      send: event => this.#send(event),
      hasRoomFor: bytes => bytes < LARGE_EVENT_BYTES || this.#takeTurn(),
      end: error => {
        this.#release()
        if (error === undefined) this.call.end()
        else this.call.fail(error)
      }
    })
    const tracker = this.#tracker
    for (const { type, revision } of request.blacklist) {
      const bytes = ENTRY_BYTES + type.length + revision.length
      // Without memory the type is still sent, and the client ignores it.
      if (!this.limits.blacklists.take(this.call.peer, bytes)) break
      if (tracker.blacklist(type, revision)) this.#blacklistBytes += bytes
      else this.limits.blacklists.give(this.call.peer, bytes)
    }
    if (isFirst) tracker.start(request.numberOfPermits)
    else tracker.addPermits(request.numberOfPermits)
  }

  onHalfClose(): void {
    this.onCancel()
    this.call.end()
  }

  onCancel(): void {
    this.#tracker?.stop()
    this.#release()
  }

  onDrain(): void {
    if (this.#turn === 'used') this.#endTurn()
    this.#tracker?.resume()
  }

  begin(): void {
    this.#turn = 'taken'
    this.#tracker?.resume()
  }

  #send(event: Buffer): boolean {
    const hasRoom = this.call.write(event)
    if (hasRoom) this.#endTurn()
    else if (this.#turn === 'taken') this.#turn = 'used'
    return hasRoom
  }

  #takeTurn(): boolean {
    if (this.#turn === 'none')
      this.#turn = this.limits.streamedEvents.take(this.caller, this) ? 'taken' : 'awaited'
    return this.#turn === 'taken'
  }

  #endTurn(): void {
    if (this.#turn === 'none') return
    this.#turn = 'none'
    this.limits.streamedEvents.give(this.caller, this)
  }

  #release(): void {
    this.#endTurn()
    this.limits.blacklists.give(this.call.peer, this.#blacklistBytes)
    this.#blacklistBytes = 0
  }
}
