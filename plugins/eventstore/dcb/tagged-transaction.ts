import {
  type AppendLimits,
  type AppendRequest,
  type AppendResult,
  type ContextStore,
  checkSize,
  dcbFeature,
  selectionBytesMax,
  withEvent,
  withoutTags
} from '../../../src/eventstore/index.js'
import type { ServerCall } from '../../../src/wire/grpc/index.js'
import { encodeInt64Fields, type ServerError } from '../../../src/wire/index.js'
import { checkReadable, type EventServiceOptions } from '../service-options.js'
import { EVENT_BYTES_MIN, type IncomingTransaction } from '../transaction-call.js'

/** The condition and the mark of a repeat may each come in a message without events. */
const OTHER_MESSAGES = 2
/** What protobuf adds to an event or a condition within a message. */
const FIELD_BYTES_MAX = 8

/** Bounds the messages of an append without looking into them. The exact limits are checked where they are read. */
export function checkMessages(
  messages: number,
  bytes: number,
  limits: AppendLimits
): ServerError | undefined {
  return checkSize(
    messages - OTHER_MESSAGES,
    bytes - FIELD_BYTES_MAX * (limits.eventsMax + OTHER_MESSAGES),
    limits
  )
}

/** DcbEventStore.Append */
export class TaggedTransaction implements IncomingTransaction<AppendResult> {
  readonly #request: AppendRequest
  #messages = 0
  #messageBytes = 0
  #eventBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    { interception, messageBytesMax }: EventServiceOptions
  ) {
    const intercept = interception?.dcbEvent
    this.#request = store.feature(dcbFeature).appends.begin(received => {
      const event =
        intercept === undefined ? received : withEvent(received, intercept(withoutTags(received), call))
      checkReadable(event, messageBytesMax)
      this.#eventBytes += Math.max(event.length, EVENT_BYTES_MIN)
      return event
    })
  }

  /** The events are copies, and the messages are kept too, for the next leader. */
  get heldBytes(): number {
    const { condition } = this.#request
    const messageBytes = Math.max(this.#messageBytes, this.#messages * EVENT_BYTES_MIN)
    return (
      messageBytes + this.#eventBytes + (condition === undefined ? 0 : selectionBytesMax(condition.bytes))
    )
  }

  add(message: Buffer): ServerError | undefined {
    this.#request.add(message)
    this.#messageBytes += message.length
    return checkMessages(++this.#messages, this.#messageBytes, this.store.limits)
  }

  commit(): Promise<AppendResult> {
    const { store } = this
    return store.stats.appends.watch(
      () => store.feature(dcbFeature).appends.commit(this.#request, this.call),
      this.#request.events.length
    )
  }

  answer({ firstToken, count }: AppendResult): Buffer {
    return encodeInt64Fields([firstToken, count, firstToken + count])
  }
}
