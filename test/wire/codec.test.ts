import t from 'tap'
import { Event } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage, MalformedMessageError } from '../../src/wire/index.js'

const event = {
  messageIdentifier: 'm',
  aggregateIdentifier: 'a',
  aggregateSequenceNumber: 3,
  aggregateType: 'Order',
  timestamp: 1,
  payload: { type: 't', revision: '', data: Buffer.from('x') },
  metaData: { n: { data: { $case: 'numberValue' as const, value: -5 } } },
  snapshot: false
}

t.test('a message survives an encoding round trip', async t => {
  const bytes = encodeMessage(Event, event)
  t.ok(Buffer.isBuffer(bytes))
  t.match(decodeMessage(Event, bytes), { ...event, payload: { type: 't', revision: '' } })
  t.equal(String(decodeMessage(Event, bytes).payload?.data), 'x')
})

t.test('a decoder rejects bytes that cannot occur in a valid message', async t => {
  const bytes = encodeMessage(Event, event)
  const cases: ReadonlyArray<readonly [string, Buffer]> = [
    ['a zero tag in the middle', Buffer.concat([bytes, Buffer.of(0), bytes])],
    ['a stray end-group tag', Buffer.concat([bytes, Buffer.of(0x0c), bytes])],
    ['an embedded message that overruns its length', Buffer.from('32020a05414141414141', 'hex')],
    ['a truncated message', bytes.subarray(0, bytes.length - 5)]
  ]
  for (const [name, corrupt] of cases) {
    t.throws(() => decodeMessage(Event, corrupt), MalformedMessageError, name)
    try {
      decodeMessage(Event, corrupt)
    } catch (error) {
      t.ok(
        error instanceof MalformedMessageError &&
          error.offset <= corrupt.length &&
          error.cause instanceof Error
      )
    }
  }
})
