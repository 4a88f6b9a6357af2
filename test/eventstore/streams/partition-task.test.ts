import { crc32 } from 'node:zlib'
import t from 'tap'
import {
  asClassicEvent,
  encodeAggregateApiEvent,
  encodeTaggedEvent
} from '../../../src/eventstore/core/append/stored-event.js'
import { EventPartitioner, NO_SEGMENT } from '../../../src/eventstore/features/streams/event-partitioner.js'
import { encodeEventSignals } from '../../../src/eventstore/features/streams/event-signals.js'
import { partitionTask, unpackBatch } from '../../../src/eventstore/features/streams/partition-task.js'
import { TaggedEvent } from '../../../src/wire/generated/dcb.js'
import { StreamSignal } from '../../../src/wire/generated/persistent-streams.js'
import { splitBatch } from '../../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, wrapMessage } from '../../../src/wire/index.js'
import { event } from '../store-fixture.js'

const FIRST_TOKEN = 100
const filter = 'payloadType in ["Happened", "Geändert"]'

function tagged(name: string, id: string): Buffer {
  const content = { identifier: id, timestamp: 1, name, version: '', payload: Buffer.of(), metadata: {} }
  const tag = [{ key: Buffer.from('Order'), value: Buffer.from(id) }]
  return encodeTaggedEvent(encodeMessage(TaggedEvent, { event: content, tag }))
}

/** Protobuf merges a second payload into the first. */
const retyped = (type: Buffer) => Buffer.concat([event('x', 0), wrapMessage(6, wrapMessage(1, type))])

/** Each event, with its sequence key if the filter includes it. */
const EVENTS: [Buffer, string?][] = [
  [tagged('Other', 'a')],
  [event('b', 0), 'b'],
  [tagged('Geändert', 'c'), 'c'],
  [encodeAggregateApiEvent(event('d', 0)), 'd'],
  [retyped(Buffer.from('Other'))],
  [retyped(Buffer.of(0xff))],
  [tagged('Happened', 'e'), 'e'],
  [Buffer.of()]
]

for (const [policy, ...parameters] of [['SequentialPerAggregatePolicy'], ['TagSequencingPolicy', 'Order']])
  t.test(`a read worker and the main thread partition every form of event alike, with ${policy}`, async t => {
    const format = { policy: policy!, parameters, filter }
    const events = EVENTS.map(([stored]) => stored)
    const hashes = EVENTS.map(([, key]) => (key === undefined ? NO_SEGMENT : crc32(key)))
    const encoder = partitionTask.createEncoder(format)
    const block = Buffer.concat(events)
    for (let i = 0, at = 0; i < events.length; at += events[i++]!.length)
      encoder.add(FIRST_TOKEN + i, block, at, at + events[i]!.length)
    t.same(unpackBatch(encoder.finish()), {
      firstToken: FIRST_TOKEN,
      events: EVENTS.map(([stored, key], i) => (key ? asClassicEvent(stored, FIRST_TOKEN + i) : Buffer.of())),
      hashes
    })
    const read = async () => ({ firstToken: FIRST_TOKEN, events })
    const partitioner = new EventPartitioner({ ...format, name: 's' }, undefined)
    t.same((await partitioner.hashEvents(FIRST_TOKEN, read, { context: '', caller: '' })).hashes, hashes)
  })

t.test('a link is encoded whatever its values', async t => {
  const links = [
    { idleFrom: 0, hash: 2 ** 32 - 1, segments: 1, isSkipped: false },
    { idleFrom: Number.MAX_SAFE_INTEGER, hash: -2, segments: 2 ** 31 - 1, isSkipped: true }
  ]
  const batch = encodeEventSignals(
    links.map(link => ({
      event: event('a', 0),
      segment: link.segments,
      token: link.idleFrom,
      isReplay: true,
      link
    }))
  )
  t.same(
    splitBatch(batch).map(signal => decodeMessage(StreamSignal, signal).link),
    links
  )
})
