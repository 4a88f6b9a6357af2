import type { ContextStore, EventTracker } from '../../src/eventstore/index.js'
import { GetEventsRequest } from '../../src/wire/generated/event.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { requestDecoder } from '../../src/wire/index.js'
import { EventStreamWriter } from './event-stream-writer.js'
import type { ReadLimits } from './read-limits.js'

const decodeGetEventsRequest = requestDecoder('event.GetEventsRequest', GetEventsRequest)

/** Memory overhead of an excluded payload type, beyond its characters. */
const ENTRY_BYTES = 64
/** Maximum length of a processor or component name. Longer names are dropped, to bound the memory per stream. */
const NAME_LENGTH_MAX = 256

/** Serves EventStore.ListEvents. The first request opens the tracker, and any request may add permits or exclude payload types. */
export class ListEventsCall implements StreamListener {
  #tracker: EventTracker | undefined
  #blacklistBytes = 0
  readonly #writer: EventStreamWriter

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore,
    private readonly limits: ReadLimits
  ) {
    this.#writer = new EventStreamWriter(call, limits.streamedEvents, () => this.#tracker?.resume())
  }

  onMessage(message: Buffer): void {
    const request = decodeGetEventsRequest(message)
    const isFirst = this.#tracker === undefined
    this.#tracker ??= this.store.track(request.trackingToken, {
      clientId: request.clientId,
      purpose: [request.processor, request.componentName]
        .filter(name => name !== '' && name.length <= NAME_LENGTH_MAX)
        .join(' of '),
      send: event => this.#writer.write(event),
      hasCapacityFor: bytes => this.#writer.hasCapacityFor(bytes),
      end: error => {
        this.#release()
        if (error === undefined) this.call.end()
        else this.call.fail(error)
      }
    })
    const tracker = this.#tracker
    for (const { type, revision } of request.blacklist) {
      const bytes = ENTRY_BYTES + type.length + revision.length
      // If the quota is exhausted, the type is not excluded. The client then receives those events and ignores them.
      if (!this.limits.blacklists.tryAcquire(this.call.peer, bytes)) break
      if (tracker.blacklist(type, revision)) this.#blacklistBytes += bytes
      else this.limits.blacklists.release(this.call.peer, bytes)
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
    this.#writer.drained()
  }

  #release(): void {
    this.#writer.releaseSlot()
    this.limits.blacklists.release(this.call.peer, this.#blacklistBytes)
    this.#blacklistBytes = 0
  }
}
