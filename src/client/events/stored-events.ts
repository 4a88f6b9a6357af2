/** Converts the events that the server sends. */
import type { SequencedEvent } from '../../wire/generated/dcb.js'
import type { Event, EventWithToken } from '../../wire/generated/event.js'
import { decodeData, toReceived } from '../messages.js'
import type { AggregateEvent, AggregatePosition, Snapshot, StoredEvent } from '../types.js'

export function fromSequenced({ sequence, event }: SequencedEvent): StoredEvent {
  const { identifier: id, name: type, version, payload: bytes, metadata, timestamp } = event!
  return { id, type, version, data: decodeData(bytes), bytes, metadata, timestamp, position: sequence }
}

export function fromTracked({ token: position, event }: EventWithToken): StoredEvent {
  const stored = Object.assign(toReceived(event!), { position })
  return event!.aggregateType === '' ? stored : Object.assign(stored, { aggregate: aggregateOf(event!) })
}

export function fromAggregate(event: Event): AggregateEvent | Snapshot {
  return Object.assign(toReceived(event), { aggregate: aggregateOf(event), isSnapshot: event.snapshot })
}

function aggregateOf(event: Event): AggregatePosition {
  return { type: event.aggregateType, id: event.aggregateIdentifier, sequence: event.aggregateSequenceNumber }
}
