import { type ContextStore, checkSize } from '../../src/eventstore/index.js'
import type { SharedBytes, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { type Interception, ServerError } from '../../src/wire/index.js'
import { checkReadable } from './event-size.js'

/** The encoded field 1, `success: true`. It is a valid `Confirmation` and a valid `ConfirmationWithConsistencyMarker`. */
export const CONFIRMED = Buffer.from([0x08, 0x01])
/** Even an empty event takes this much memory. */
const EVENT_BYTES_MIN = 128

/** EventStore.AppendEvent: the transaction is stored when the client half-closes the call. Any other end discards it. */
export class AppendEventCall implements StreamListener {
  #events: Buffer[] = []
  #bytes = 0
  #heldBytes = 0
  #ended = false

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore,
    private readonly options: {
      /** Limits the bytes of all transactions that are being received. */ readonly budget: SharedBytes
      readonly messageBytesMax: number
      readonly interception?: Interception
    }
  ) {}

  onMessage(received: Buffer): void {
    if (this.#ended) return
    const event = this.options.interception?.event?.(received, this.call) ?? received
    checkReadable(event, this.options.messageBytesMax)
    const refused = checkSize(this.#events.length + 1, this.#bytes + event.length, this.store.limits)
    if (refused !== undefined) {
      this.#fail(refused)
      return
    }
    const { budget } = this.options
    const heldBytes = Math.max(event.length, EVENT_BYTES_MIN)
    if (!budget.take(this.call.peer, heldBytes)) {
      this.#fail(
        new ServerError(
          'AXONIQ-1900',
          `Too many transactions are being received at the same time (${budget.usedBytes} bytes); try again later`
        )
      )
      return
    }
    this.#bytes += event.length
    this.#heldBytes += heldBytes
    this.#events.push(event)
  }

  onHalfClose(): void {
    if (this.#ended) return
    this.#ended = true
    const events = this.#events
    this.#events = []
    const { store } = this
    store.stats.appends
      .watch(() => store.parts.aggregates.append(events), events.length)
      .then(
        () => {
          this.call.write(CONFIRMED)
          this.call.end()
        },
        (error: unknown) => this.call.fail(error)
      )
      .finally(() => this.#release())
  }

  onCancel(): void {
    if (this.#ended) return
    this.#ended = true
    this.#release()
  }

  #fail(error: ServerError): void {
    this.#ended = true
    this.#release()
    this.call.fail(error)
  }

  #release(): void {
    this.#events = []
    this.options.budget.give(this.call.peer, this.#heldBytes)
    this.#heldBytes = 0
  }
}
