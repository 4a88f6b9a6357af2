import {
  encodeInt64Fields,
  FieldReader,
  GrpcStatus,
  messageSchema,
  ServerError,
  shallowSchema,
  validateMessageWithLists
} from '../../../wire/index.js'
import {
  type AppendLimits,
  checkTransactionEntries,
  checkTransactionSize,
  tooManyEventsError
} from '../../core/append/append-limits.js'
import { encodeTaggedEvent, withoutFormatByte } from '../../core/append/stored-event.js'
import { type Propose, throwIfServerError } from '../../core/feature.js'
import { APPEND_SLICE_COST, passCost } from '../../core/pacing/time-slicer.js'
import { type AppendCondition, readClientQuery } from '../../core/tags/criteria.js'
import { readGeneration } from './generations.js'
import { type DcbOptions, validateTaggedEvent } from './tag-limits.js'

/** Protobuf tags of `AppendEventsRequest`. Field 10000 is not in dcb.proto; only nodes send it, to mark a retry. */
const RequestField = { condition: 10, event: 18, retriedFrom: 80_000 } as const

const REQUEST = shallowSchema('event.dcb.AppendEventsRequest')
const CONDITION = messageSchema('event.dcb.ConsistencyCondition')

/** Accumulates the messages of one DcbEventStore.Append call. Its members are complete only when `unreadBytes` is 0. */
export class AppendRequest {
  /** The events, in stored form. */
  events: Buffer[] = []
  /** The key of the plugins that have intercepted the events. */
  interceptedBy: string | undefined
  condition: AppendCondition | undefined
  propose?: Propose | undefined
  /** Set when a node retries the call after losing the response. If the first attempt was stored, its events are at or after this token. */
  retriedFrom: number | undefined
  /** Size of the messages, or parts of them, that are left for `readSlice`. */
  unreadBytes = 0
  readonly #unread: FieldReader[] = []
  #bytes = 0
  #tags = 0
  #entries = 0

  constructor(
    private readonly limits: AppendLimits,
    private readonly options: DcbOptions,
    /** Called with each event in stored form. It may throw to reject the transaction. */
    private readonly check: (stored: Buffer) => void = () => {}
  ) {}

  /** Adds an encoded `AppendEventsRequest`, and reads one time slice of it unless an earlier one is unfinished. Throws like `readSlice`. */
  add(message: Buffer): void {
    const { eventsMax } = this.limits
    validateMessageWithLists(message, REQUEST, {
      entriesMax: eventsMax,
      error: () => tooManyEventsError(eventsMax)
    })
    this.unreadBytes += message.length
    if (this.#unread.push(new FieldReader(message)) === 1) this.readSlice()
  }

  /** Reads further fields, for one time slice. Throws if one is malformed or would make the transaction exceed a limit. */
  readSlice(): void {
    let finished = 0
    for (let cost = 0; finished < this.#unread.length && cost < APPEND_SLICE_COST;) {
      const reader = this.#unread[finished]!
      const start = reader.position
      this.#readField(reader)
      this.unreadBytes -= reader.position - start
      cost += passCost(1, reader.position - start)
      if (reader.position === reader.end) finished++
    }
    this.#unread.splice(0, finished)
  }

  /** Replaces the events with the result of their interception. Throws if that is invalid or exceeds a limit. */
  replaceEvents(events: readonly Buffer[], interceptedBy: string): void {
    this.interceptedBy = interceptedBy
    if (events.every((event, i) => event === this.events[i])) return
    this.events = []
    this.#bytes = this.condition?.bytes.length ?? 0
    this.#tags = 0
    this.#entries = 0
    for (const event of events) this.#addEvent(withoutFormatByte(event))
  }

  #readField(reader: FieldReader): void {
    const field = reader.next()
    if (field === RequestField.event) this.#addEvent(reader.view())
    else if (field === RequestField.condition) this.#setCondition(reader.view())
    else if (field === RequestField.retriedFrom) this.retriedFrom = Math.max(0, reader.int64())
    else if (field !== 0) reader.skip(field)
  }

  #addEvent(event: Buffer): void {
    const { tags, entries } = validateTaggedEvent(event, this.options)
    this.#tags += tags
    this.#entries += entries
    throwIfServerError(checkTransactionEntries(this.#entries, this.limits))
    const { transactionTagsMax } = this.options
    if (this.#tags > transactionTagsMax)
      throw new ServerError(
        'AXONIQ-2001',
        `A transaction may have at most ${transactionTagsMax} tags (myelin.dcb.max-tags-per-transaction). Split it into smaller transactions`
      )
    const stored = encodeTaggedEvent(event)
    this.check(stored)
    this.#bytes += stored.length
    throwIfServerError(checkTransactionSize(this.events.length + 1, this.#bytes, this.limits))
    this.events.push(stored)
  }

  #setCondition(bytes: Buffer): void {
    if (this.condition !== undefined)
      throw new ServerError(
        'AXONIQ-0001',
        'An append may have only one condition. Combine all criteria into a single condition',
        { status: GrpcStatus.INVALID_ARGUMENT }
      )
    this.#bytes += bytes.length
    throwIfServerError(checkTransactionSize(this.events.length, this.#bytes, this.limits))
    const { from, criteria } = readClientQuery(bytes, CONDITION, this.options.criteriaTermsMax)
    this.condition = { from, criteria, bytes, generation: readGeneration(bytes) || undefined }
  }
}

/** Encodes the message that marks an append as a retry. `head` is a token that the context had reached before the first attempt. */
export function encodeRetryMarker(head: number): Buffer {
  return encodeInt64Fields([head], RequestField.retriedFrom >>> 3)
}
