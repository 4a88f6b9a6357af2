import { AppendEventsRequest, Snapshot } from '../../../../src/wire/generated/dcb.js'
import { Event } from '../../../../src/wire/generated/event.js'
import { encodeMessage } from '../../../../src/wire/index.js'
import { identifierOf, secretOf } from '../oracle/event-parser.js'
import type { EventRecord } from '../oracle/history.js'

const TIMESTAMP_MS = 1000

function payloadOf({ id }: EventRecord): Buffer {
  return Buffer.from(secretOf(id) + 'x'.repeat((id * 37) % 120))
}

export function classicEvent(event: EventRecord, data = payloadOf(event)): Buffer {
  return encodeMessage(Event, {
    messageIdentifier: identifierOf(event.id),
    aggregateIdentifier: event.entity,
    aggregateSequenceNumber: event.sequence,
    aggregateType: event.entity === '' ? '' : 'Entity',
    timestamp: TIMESTAMP_MS,
    payload: { type: 'Happened', revision: '1', data },
    metaData: {},
    snapshot: false
  })
}

/** Encodes a request that appends events to one entity, unless the entity has events at or after `marker`. */
export function conditionalAppend(
  events: readonly EventRecord[],
  marker: number,
  name: string[] = []
): Buffer {
  const tag = [{ key: Buffer.from('entity'), value: Buffer.from(events[0]!.entity) }]
  return encodeMessage(AppendEventsRequest, {
    condition: { consistencyMarker: marker, criterion: [{ tagsAndNames: { name, tag } }] },
    event: events.map(event => ({
      event: {
        identifier: identifierOf(event.id),
        name: 'Happened',
        timestamp: TIMESTAMP_MS,
        version: '1',
        payload: payloadOf(event),
        metadata: {}
      },
      tag
    }))
  })
}

/** Encodes a snapshot that has the same content as the event. */
export function dcbSnapshot(event: EventRecord): Buffer {
  return encodeMessage(Snapshot, {
    name: 'Entity',
    version: '1',
    payload: payloadOf(event),
    timestamp: TIMESTAMP_MS,
    metadata: {}
  })
}
