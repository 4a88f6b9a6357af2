import type { ContextStore, EventTracker } from '../../src/eventstore/index.js'
import { GetEventsRequest } from '../../src/wire/generated/event.js'
import {
  type StreamCall,
  type StreamListener,
  streamClosedError,
  writeBatch
} from '../../src/wire/grpc/index.js'
import { requestDecoder } from '../../src/wire/index.js'
import { StreamMemory } from './stream-memory.js'

export const decodeGetEventsRequest = requestDecoder('event.GetEventsRequest', GetEventsRequest)

/** Memory overhead of an excluded payload type, beyond its characters. */
const ENTRY_BYTES = 64
/** Maximum length of a client id, or of a processor or component name. Longer names are dropped, to bound the memory per stream. */
const NAME_LENGTH_MAX = 256

/** Serves EventStore.ListEvents. The first request opens the tracker, and any request may add permits or exclude payload types. */
export class ListEventsCall implements StreamListener {
  #tracker: EventTracker | undefined
  readonly #memory: StreamMemory

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore
  ) {
    this.#memory = new StreamMemory(call, () => this.#tracker?.resume())
  }

  onMessage(message: Buffer): void {
    const request = decodeGetEventsRequest(message)
    const isFirst = this.#tracker === undefined
    this.#tracker ??= this.store.track(request.trackingToken, {
      clientId: request.clientId.length <= NAME_LENGTH_MAX ? request.clientId : '',
      purpose: [request.processor, request.componentName]
        .filter(name => name !== '' && name.length <= NAME_LENGTH_MAX)
        .join(' of '),
      send: batch => writeBatch(this.call, batch),
      hasCapacityFor: bytes => this.#memory.hasCapacityFor(bytes),
      batchSent: () => this.#memory.batchSent(),
      end: error => {
        this.#memory.close()
        this.call.fail(error ?? streamClosedError())
      }
    })
    const tracker = this.#tracker
    for (const { type, revision } of request.blacklist) {
      const bytes = ENTRY_BYTES + type.length + revision.length
      // If the type does not fit, it is not excluded. The client then receives those events and ignores them.
      if (!this.call.memory.fits(bytes)) break
      if (tracker.blacklist(type, revision)) this.call.memory.charge(bytes)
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
    this.#memory.close()
  }

  onDrain(): void {
    this.#tracker?.resume()
  }
}
