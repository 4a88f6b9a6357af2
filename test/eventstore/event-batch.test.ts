import t from 'tap'
import {
  asAggregateEvent,
  asClassicEvent,
  asDcbEvent,
  encodeAggregateApiEvent,
  encodeTaggedEvent
} from '../../src/eventstore/core/append/stored-event.js'
import {
  aggregateFormat,
  type BatchFormat,
  encodeMatches,
  encodeRun,
  payloadKey,
  STORED_FORMAT,
  takeMessages,
  takeStoredEvents
} from '../../src/eventstore/core/read/event-batch.js'
import { TaggedEvent } from '../../src/wire/generated/dcb.js'
import { Event, EventWithToken } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage, eventWithToken, wrapMessage } from '../../src/wire/index.js'
import { taggedEvent } from '../support/dcb-messages.js'
import { testEvent } from '../support/event-client.js'

const tagged = (payloadBytes: number) =>
  encodeMessage(TaggedEvent, taggedEvent({ id: 'e', name: 'A', tags: ['k=v'], payloadBytes }))

/** Every stored form, with sizes on both sides of the lengths at which a varint grows. */
const STORED = [
  ...Array.from({ length: 40 }, (_, i) => encodeTaggedEvent(tagged(85 + i))),
  ...Array.from({ length: 40 }, (_, i) => encodeTaggedEvent(tagged(16_340 + i))),
  encodeTaggedEvent(Buffer.concat([tagged(1), tagged(2)])),
  encodeTaggedEvent(Buffer.alloc(0)),
  testEvent('a', 3),
  encodeAggregateApiEvent(testEvent('a', 3)),
  Buffer.alloc(0)
]
const TOKENS = [0, 1, 127, 128, 2 ** 32, 2 ** 45]
const MATCHES = TOKENS.flatMap(token => STORED.map(event => ({ token, event })))
const KEY = { type: Buffer.from('Größe'), id: Buffer.of(0xff, 0x80) }

const FORMATS: [BatchFormat, (token: number, stored: Buffer) => Buffer][] = [
  [{ view: 'stored' }, (_, stored) => stored],
  [
    { view: 'classic', withToken: true },
    (token, stored) => eventWithToken(token, asClassicEvent(stored, token))
  ],
  [
    { view: 'dcb', withToken: true, field: 2 },
    (token, stored) => wrapMessage(2, eventWithToken(token, asDcbEvent(stored)))
  ],
  [aggregateFormat(KEY), (token, stored) => asAggregateEvent(KEY, stored, token)]
]

t.test('a batch has the same bytes as messages that are encoded one by one', async t => {
  for (const [format, encode] of FORMATS) {
    const batch = encodeMatches(structuredClone(format), MATCHES)
    t.same([batch.count, batch.nextToken], [MATCHES.length, 2 ** 45 + 1])
    const messages = takeMessages(batch)
    t.equal(batch.bytes.length, 0)
    t.equal(
      MATCHES.findIndex(({ token, event }, i) => !messages[i]!.equals(encode(token, event))),
      -1,
      JSON.stringify(format)
    )
  }
})

t.test('stored events survive the round trip with their tokens', async t => {
  const found = takeStoredEvents(encodeMatches(STORED_FORMAT, MATCHES))
  t.ok(MATCHES.every(({ token, event }, i) => found[i]!.token === token && found[i]!.event.equals(event)))
})

t.test('the count of skipped events carries over from one batch to the next', async t => {
  const event = testEvent('a', 0)
  const { type, revision } = decodeMessage(Event, event).payload!
  const blacklist = { keys: new Set([payloadKey(type, revision)]), sendAfter: 3, skipped: 2 }
  const batch = encodeRun(
    { view: 'classic', withToken: true, blacklist },
    { firstToken: 10, events: Array(8).fill(event) }
  )
  t.same([batch.nextToken, batch.skipped], [18, 2])
  t.same(
    takeMessages(batch).map(message => decodeMessage(EventWithToken, message).token),
    [11, 15]
  )
})
