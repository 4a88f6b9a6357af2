import { encodeInt64Fields, FieldReader, GrpcStatus, ServerError } from '../../../wire/index.js'
import { type AppendLimits, checkSize } from '../../core/append/append-limits.js'
import { storeTagged } from '../../core/append/stored-event.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { type Condition, readSelection } from '../../core/tags/criteria.js'
import { checkTagged, type DcbOptions } from './tag-limits.js'

/** Protobuf tags of `AppendEventsRequest`. Field 10000 is not in dcb.proto: only nodes send it. */
const RequestField = { condition: 10, event: 18, repeatedFrom: 80_000 } as const

/** Collects the messages of one DcbEventStore.Append. */
export class AppendRequest {
  /** In their stored form. */
  readonly events: Buffer[] = []
  condition: Condition | undefined
  /** Set when a node repeats the call, because the answer was lost. If the events were stored, then at this token or after it. */
  repeatedFrom: number | undefined
  #bytes = 0
  #tags = 0

  constructor(
    private readonly limits: AppendLimits,
    private readonly options: DcbOptions,
    /** Gets each event in its stored form, and returns what to store. */
    private readonly accept: (stored: Buffer) => Buffer = stored => stored
  ) {}

  /** Takes an encoded `AppendEventsRequest`. Throws when it is malformed, or takes the transaction beyond a limit. */
  add(message: Buffer): void {
    const reader = new FieldReader(message)
    for (let field = reader.next(); field !== 0; field = reader.next()) {
      if (field === RequestField.event) this.#addEvent(reader.view())
      else if (field === RequestField.condition) this.#setCondition(reader.view())
      else if (field === RequestField.repeatedFrom) this.repeatedFrom = Math.max(0, reader.int64())
      else reader.skip(field)
    }
  }

  #addEvent(event: Buffer): void {
    this.#tags += checkTagged(event, this.options)
    const { transactionTagsMax } = this.options
    if (this.#tags > transactionTagsMax)
      throw new ServerError(
        'AXONIQ-2001',
        `A transaction may have at most ${transactionTagsMax} tags (myelin.dcb.max-tags-per-transaction); split it`
      )
    const stored = this.accept(storeTagged(event))
    this.#bytes += stored.length
    throwIfRefused(checkSize(this.events.length + 1, this.#bytes, this.limits))
    this.events.push(stored)
  }

  #setCondition(bytes: Buffer): void {
    if (this.condition !== undefined)
      throw new ServerError(
        'AXONIQ-0001',
        'An append has a second condition: put all criteria into one condition',
        {
          status: GrpcStatus.INVALID_ARGUMENT
        }
      )
    this.#bytes += bytes.length
    throwIfRefused(checkSize(this.events.length, this.#bytes, this.limits))
    const { from, criteria } = readSelection(bytes, this.options.criteriaTermsMax)
    this.condition = { from, criteria, bytes }
  }
}

/** The message that marks an append as repeated. `head` is a token that the context had reached before the first attempt. */
export function repeatMark(head: number): Buffer {
  return encodeInt64Fields([head], RequestField.repeatedFrom >>> 3)
}
