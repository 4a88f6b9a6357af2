import {
  aggregateFeature,
  type ContextStore,
  checkDeliverableSize,
  checkTransactionSize
} from '../../src/eventstore/index.js'
import type { Reservation } from '../../src/kernel/index.js'
import type { ServerCall } from '../../src/wire/grpc/index.js'
import { encodeInt64Fields, type ServerError, WRITTEN, wrapMessage } from '../../src/wire/index.js'
import type { EventServiceOptions } from './service-options.js'
import type { IncomingTransaction } from './transaction-call.js'

/** Field 1 (`success: true`) in encoded form. It is valid as both a `Confirmation` and a `ConfirmationWithConsistencyMarker`. */
export const SUCCESS_CONFIRMATION = Buffer.from([0x08, 0x01])
/** Field number of `ConfirmationWithConsistencyMarker.consistency_marker` in event.proto. */
const MARKER_FIELD = 2
/** Estimated memory of an event's buffer object, and of its entries in the scan of the transaction. */
const EVENT_OBJECTS_BYTES = 384
/** The scan also holds each event's aggregate id, which may be nearly all of the event. Only a few ids may be longer than this. */
const ID_BYTES_MAX = 16 * 1024

/** The transaction of an EventStore.AppendEvent call, in which each message is one event. */
export class AggregateTransaction implements IncomingTransaction<number | undefined> {
  readonly #events: Buffer[] = []
  #bytes = 0
  heldBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    private readonly options: EventServiceOptions
  ) {}

  add(event: Buffer): ServerError | undefined {
    checkDeliverableSize('classicEvent', event, this.options.messageBytesMax)
    this.#events.push(event)
    this.#bytes += event.length
    this.heldBytes += event.length + EVENT_OBJECTS_BYTES + Math.min(event.length, ID_BYTES_MAX)
    return checkTransactionSize(this.#events.length, this.#bytes, this.store.limits)
  }

  commit(memory: Reservation): Promise<number | undefined> {
    const { store, call } = this
    const { interception, messageBytesMax } = this.options
    return interception.write(call, WRITTEN.event, this.#events, (events, key) => {
      if (events !== this.#events)
        for (const event of events) checkDeliverableSize('classicEvent', event, messageBytesMax)
      return store.stats.appends.measure(
        () => store.feature(aggregateFeature).append(events, call, memory, key),
        () => events.length
      )
    })
  }

  encodeResponse(marker: number | undefined): Buffer {
    if (marker === undefined) return SUCCESS_CONFIRMATION
    return Buffer.concat([SUCCESS_CONFIRMATION, wrapMessage(MARKER_FIELD, encodeInt64Fields([marker]))])
  }
}
