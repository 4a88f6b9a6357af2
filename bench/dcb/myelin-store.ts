import { AppendEventsResponse } from '../../src/wire/generated/dcb.js'
import { Event } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import type { BytesClient } from '../../test/support/bytes-client.js'
import {
  appendRequest,
  type PlainCriterion,
  type PlainEvent,
  type PlainSelection,
  sourceRequest
} from '../../test/support/dcb-messages.js'
import { fillBatch, type TaggedStore } from './tagged-client.js'

const PACKAGE = '/io.axoniq.axonserver.grpc.event'

/** A `TaggedStore` backed by a DCB context. */
export class MyelinStore implements TaggedStore {
  constructor(private readonly client: BytesClient) {}

  async append(events: readonly PlainEvent[], unless?: PlainSelection): Promise<number> {
    const response = await send(this.client, 'dcb.DcbEventStore/Append', [appendRequest(events, unless)])
    return decodeMessage(AppendEventsResponse, response).consistencyMarker
  }

  async count(criterion: PlainCriterion): Promise<number> {
    const request = sourceRequest({ from: 0, criteria: [criterion] })
    let messages = 0
    for await (const _ of this.client.serverStream(`${PACKAGE}.dcb.DcbEventStore/Source`, request)) messages++
    return messages - 1
  }
}

/** Stores the same events as `TaggedClient.fill` in a classic context, with one aggregate per course. */
export async function fillClassic(client: BytesClient, events: number): Promise<void> {
  const sequences = new Map<string, number>()
  const classic = ({ id, name, tags: [course = ''], payloadBytes = 0 }: PlainEvent) => {
    const sequence = sequences.get(course) ?? 0
    sequences.set(course, sequence + 1)
    return encodeMessage(Event, {
      messageIdentifier: id,
      aggregateIdentifier: course,
      aggregateSequenceNumber: sequence,
      aggregateType: 'Course',
      timestamp: 1000,
      payload: { type: name, revision: '1', data: Buffer.alloc(payloadBytes, 'x') },
      metaData: {},
      snapshot: false
    })
  }
  for (let stored = 0; stored < events; ) {
    const filling = fillBatch(stored)
    await send(client, 'EventStore/AppendEvent', filling.map(classic))
    stored += filling.length
  }
}

function send(client: BytesClient, method: string, messages: readonly Buffer[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const call = client.clientStream(`${PACKAGE}.${method}`, (error, reply) =>
      error ? reject(error) : resolve(reply!)
    )
    for (const message of messages) call.write(message)
    call.end()
  })
}
