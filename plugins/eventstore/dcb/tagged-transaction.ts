import {
  type AppendLimits,
  type AppendRequest,
  type AppendResult,
  type ContextStore,
  checkDeliverableSize,
  checkTransactionSize,
  dcbFeature,
  estimateQueryMemoryBytes,
  inStoredEvent
} from '../../../src/eventstore/index.js'
import type { ServerCall } from '../../../src/wire/grpc/index.js'
import { encodeInt64Fields, type Interception, type ServerError, WRITTEN } from '../../../src/wire/index.js'
import type { EventServiceOptions } from '../service-options.js'
import type { IncomingTransaction } from '../transaction-call.js'

/** The minimum memory charged for an event or a message, even an empty one. */
const EVENT_MEMORY_BYTES_MIN = 128
/** An append may have two messages without events: one for the condition and one for the retry marker. */
const EXTRA_MESSAGES_MAX = 2
/** Maximum protobuf overhead per event or condition within a message. */
const FIELD_BYTES_MAX = 8
export const STORED_TAGGED_EVENT = inStoredEvent(WRITTEN.taggedEvent)

/** Checks the count and total size of an append's messages without decoding them. The exact limits are enforced during decoding. */
export function checkMessageLimits(
  messages: number,
  bytes: number,
  limits: AppendLimits
): ServerError | undefined {
  return checkTransactionSize(
    messages - EXTRA_MESSAGES_MAX,
    bytes - FIELD_BYTES_MAX * (limits.eventsMax + EXTRA_MESSAGES_MAX),
    limits
  )
}

/** The transaction of a DcbEventStore.Append call. */
export class TaggedTransaction implements IncomingTransaction<AppendResult> {
  readonly #request: AppendRequest
  readonly #interception: Interception
  #messages = 0
  #messageBytes = 0
  #eventBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    { interception, messageBytesMax }: EventServiceOptions
  ) {
    this.#interception = interception
    this.#request = store.feature(dcbFeature).appends.begin(event => {
      checkDeliverableSize('taggedEvent', event, messageBytesMax)
      this.#eventBytes += Math.max(event.length, EVENT_MEMORY_BYTES_MIN)
    })
  }

  /** Includes both the copied events and the original messages. The messages are retained for a possible retry on a new leader. */
  get heldBytes(): number {
    const { condition, unreadBytes } = this.#request
    const messageBytes = Math.max(this.#messageBytes, this.#messages * EVENT_MEMORY_BYTES_MIN)
    return (
      messageBytes +
      this.#eventBytes +
      // Unread bytes take the most memory if they turn out to be a condition.
      estimateQueryMemoryBytes({ length: unreadBytes }) +
      (condition === undefined ? 0 : estimateQueryMemoryBytes(condition.bytes))
    )
  }

  add(message: Buffer): ServerError | undefined {
    this.#request.add(message)
    this.#messageBytes += message.length
    return checkMessageLimits(++this.#messages, this.#messageBytes, this.store.limits)
  }

  commit(): Promise<AppendResult> {
    const { store, call } = this
    const request = this.#request
    const { appends } = store.feature(dcbFeature)
    const write = () =>
      this.#interception.write(call, STORED_TAGGED_EVENT, request.events, (events, key) => {
        request.replaceEvents(events, key)
        return store.stats.appends.measure(
          () => appends.commit(request, call),
          ({ count }) => count
        )
      })
    return request.unreadBytes > 0 ? appends.readAll(request).then(write) : write()
  }

  encodeResponse({ firstToken, count }: AppendResult): Buffer {
    return encodeInt64Fields([firstToken, count, firstToken + count])
  }
}
