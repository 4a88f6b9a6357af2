import { aggregateFeature, type ContextStore, checkSize } from '../../src/eventstore/index.js'
import type { ServerCall } from '../../src/wire/grpc/index.js'
import { encodeInt64Fields, type ServerError, wrapMessage } from '../../src/wire/index.js'
import { checkReadable, type EventServiceOptions } from './service-options.js'
import { EVENT_BYTES_MIN, type IncomingTransaction } from './transaction-call.js'

/** The encoded field 1, `success: true`. It is a valid `Confirmation` and a valid `ConfirmationWithConsistencyMarker`. */
export const CONFIRMED = Buffer.from([0x08, 0x01])
/** event.proto: `ConfirmationWithConsistencyMarker.consistency_marker` */
const MARKER_FIELD = 2

/** EventStore.AppendEvent: each message is one event. */
export class AggregateTransaction implements IncomingTransaction<number | undefined> {
  readonly #events: Buffer[] = []
  #bytes = 0
  heldBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    private readonly options: EventServiceOptions
  ) {}

  add(received: Buffer): ServerError | undefined {
    const event = this.options.interception?.event?.(received, this.call) ?? received
    checkReadable(event, this.options.messageBytesMax)
    this.#events.push(event)
    this.#bytes += event.length
    this.heldBytes += Math.max(event.length, EVENT_BYTES_MIN)
    return checkSize(this.#events.length, this.#bytes, this.store.limits)
  }

  commit(): Promise<number | undefined> {
    const { store } = this
    return store.stats.appends.watch(
      () => store.feature(aggregateFeature).append(this.#events, this.call),
      this.#events.length
    )
  }

  answer(marker: number | undefined): Buffer {
    if (marker === undefined) return CONFIRMED
    return Buffer.concat([CONFIRMED, wrapMessage(MARKER_FIELD, encodeInt64Fields([marker]))])
  }
}
