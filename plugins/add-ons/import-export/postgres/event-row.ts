/** Converts between a row of the framework's event table and an event of the protocol. */
import { isUtf8 } from 'node:buffer'
import { parseTime } from '../../../../src/kernel/index.js'
import { ClassicTag, DcbTag, FieldReader, LastFields } from '../../../../src/wire/index.js'
import { withoutShreddedFlag } from '../compare.js'
import { aggregateTags, encodeTags, type LogEvent } from '../event-log.js'
import { readAggregateEvent } from '../format-line.js'
import { encodeAggregateEvent, toBytes } from '../parse-line.js'
import { formatMetadata, parseMetadata, type Serializer } from './metadata.js'

/** What version 5 calls an event without a version. Its table has no null for that. */
const DEFAULT_VERSION = '0.0.1'

export interface EventRow {
  readonly eventId: string
  readonly aggregateType: string | null
  readonly aggregateId: string | null
  readonly sequenceNumber: number | null
  readonly payloadType: string
  readonly revision: string | null
  readonly payload: Buffer | null
  readonly metadata: Buffer | null
  readonly timestamp: string
}

/** How an application writes its rows. */
export interface RowFormat {
  readonly frameworkVersion: 4 | 5
  readonly serializer: Serializer
}

export function idOf({ api, bytes }: LogEvent): string {
  return new LastFields(bytes).text(api === 'aggregate' ? ClassicTag.id : DcbTag.id)
}

/** Returns an encoded `Event`. Throws an error that says what is wrong with the row. See `parseMetadata` for `serializer`. */
export function toEvent(row: EventRow, serializer?: Serializer): Buffer {
  const { eventId, aggregateType, aggregateId, sequenceNumber, payloadType, revision } = row
  const timestamp = parseTime(row.timestamp)
  if (timestamp === undefined) throw new Error('its timestamp is not an ISO 8601 time with a zone')
  // Version 4 gives an event without an aggregate its own id as that of the aggregate.
  if (aggregateType ? !aggregateId : aggregateId !== null && aggregateId !== eventId)
    throw new Error('it has only one of an aggregate identifier and an aggregate type')
  const aggregate = { type: aggregateType!, id: aggregateId!, sequence: sequenceNumber! }
  return encodeAggregateEvent({
    id: eventId,
    timestamp,
    ...(aggregateType && { aggregate }),
    payload: { type: payloadType, revision: revision ?? '', data: row.payload ?? '' },
    metadata: readMetadata(row, serializer)
  })
}

function readMetadata({ metadata }: EventRow, serializer: Serializer | undefined) {
  try {
    if (metadata !== null && !isUtf8(metadata)) throw new Error('it is binary, and neither JSON nor XML')
    return parseMetadata(metadata?.toString() ?? '', serializer)
  } catch (error) {
    throw new Error(`its metadata cannot be converted, because ${(error as Error).message}`)
  }
}

/** Returns the row that the application would have written. Throws an error that says why the event has none. */
export function toRow({ api, bytes, tags }: LogEvent, { frameworkVersion, serializer }: RowFormat): EventRow {
  if (api === 'dcb' || (tags !== undefined && !encodeTags(tags).equals(encodeTags(aggregateTags(bytes)))))
    throw new Error('it is a tagged event, and the table has no tags')
  const event = readAggregateEvent(new FieldReader(withoutShreddedFlag(bytes, api)))
  const { id, payload = {}, metadata = {} } = event
  const aggregate = event.aggregate?.type ? event.aggregate : undefined
  const isVersion4 = frameworkVersion === 4
  if (!id) throw new Error('it has no identifier')
  return {
    eventId: id,
    aggregateType: aggregate?.type ?? null,
    aggregateId: aggregate?.id ?? (isVersion4 ? id : null),
    sequenceNumber: aggregate?.sequence ?? (isVersion4 ? 0 : null),
    payloadType: payload.type ?? '',
    revision: payload.revision || (isVersion4 ? null : DEFAULT_VERSION),
    payload: toBytes(payload.data ?? ''),
    metadata: Buffer.from(formatMetadata(metadata, serializer)),
    timestamp: new Date(event.timestamp!).toISOString()
  }
}
