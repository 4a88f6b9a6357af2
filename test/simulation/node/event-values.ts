import { isTagged } from '../../../src/eventstore/core/append/stored-event.js'
import { Event, type Event as EventMessage } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { idOf } from '../../eventstore/dcb/dcb-fixture.js'
import type { AppendOperation, LoggedValue } from '../history/operation.js'

const PAYLOAD_BYTES = 4
const AGGREGATE_TYPE = 'Register'
/** The aggregate of values that have no expected sequence number. They are stored as events without an aggregate. */
const NO_AGGREGATE = -1

/** Encodes each value as an event. Only values with an expected sequence number belong to an aggregate. */
export function encodeEvents(
  { values, aggregate, expected }: AppendOperation,
  timestampMs: number
): Buffer[] {
  return values.map((value, i) => {
    const data = Buffer.alloc(PAYLOAD_BYTES)
    data.writeUInt32BE(value)
    const isOfAggregate = expected !== undefined
    return encodeMessage(Event, {
      messageIdentifier: `value-${value}`,
      aggregateIdentifier: isOfAggregate ? `aggregate-${aggregate}` : '',
      aggregateSequenceNumber: isOfAggregate ? expected + i : 0,
      aggregateType: isOfAggregate ? AGGREGATE_TYPE : '',
      timestamp: timestampMs,
      payload: { type: 'value', revision: '', data },
      metaData: {},
      snapshot: false
    } as EventMessage)
  })
}

/** Decodes events into values. The events must be read in log order. */
export class ValueReader {
  #ofNone: number

  constructor(ofNone = 0) {
    this.#ofNone = ofNone
  }

  read(event: Buffer): LoggedValue {
    if (isTagged(event))
      return { value: Number(idOf(event)), aggregate: NO_AGGREGATE, sequence: this.#ofNone++ }
    const { aggregateIdentifier, aggregateSequenceNumber, payload } = decodeMessage(Event, event)
    const value = Buffer.from(payload!.data).readUInt32BE(0)
    if (aggregateIdentifier === '') return { value, aggregate: NO_AGGREGATE, sequence: this.#ofNone++ }
    const aggregate = Number(aggregateIdentifier.slice(aggregateIdentifier.indexOf('-') + 1))
    return { value, aggregate, sequence: Number(aggregateSequenceNumber) }
  }
}
