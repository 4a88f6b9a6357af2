import * as fc from 'fast-check'
import t from 'tap'
import { Event, RescheduleEventRequest, ScheduleEventRequest } from '../../src/wire/generated/event.js'
import {
  decodeMessage,
  encodeMessage,
  MalformedMessageError,
  peekField,
  readEmbeddedMessage,
  wrapMessage
} from '../../src/wire/index.js'
import { events, unknownFields } from './messages.js'

t.test('an embedded message is extracted unchanged, including its unknown fields', async t => {
  fc.assert(
    fc.property(events, unknownFields, fc.nat(), (event, unknown, instant) => {
      const sent = Buffer.concat([encodeMessage(Event, event), unknown])
      const head = encodeMessage(ScheduleEventRequest, { instant, event: undefined })
      const found = readEmbeddedMessage(Buffer.concat([head, field(2, sent), unknown]), 2)
      return found?.equals(sent) === true
    }),
    { numRuns: 200 }
  )
  t.pass()
})

t.test('an absent message is undefined, and an empty one is an empty buffer', async t => {
  const request = { token: 'token', instant: 5, event: undefined }
  t.equal(readEmbeddedMessage(encodeMessage(RescheduleEventRequest, request), 3), undefined)
  t.same(readEmbeddedMessage(field(3, Buffer.alloc(0)), 3), Buffer.alloc(0))
})

t.test('merges multiple occurrences of a field the way a decoder does', async t => {
  fc.assert(
    fc.property(events, events, (one, two) => {
      const request = Buffer.concat([
        field(2, encodeMessage(Event, one)),
        Buffer.from([8, 1]),
        field(2, encodeMessage(Event, two))
      ])
      const merged = decodeMessage(Event, readEmbeddedMessage(request, 2)!)
      const whole = decodeMessage(
        Event,
        Buffer.concat([encodeMessage(Event, one), encodeMessage(Event, two)])
      )
      return encodeMessage(Event, merged).equals(encodeMessage(Event, whole))
    }),
    { numRuns: 100 }
  )
  t.pass()
})

t.test('peeking finds a field after any number of entries, but gives up on endless repetitions', async t => {
  const field = (number: number, text: string, times = 1) => {
    const bytes = wrapMessage(number, Buffer.from(text))
    return Buffer.alloc(times * bytes.length, bytes)
  }
  const peek = (...fields: Buffer[]) => `${peekField(Buffer.concat(fields), 7)}`
  t.equal(peek(field(7, 'first'), field(5, 'short', 500_000), field(7, 'last')), 'last')
  t.equal(peek(field(5, 'x'.repeat(128), 32_000), field(7, 'last')), 'last')
  t.equal(peek(field(7, 'first', 200_000), field(7, 'last')), 'first')
})

t.test('rejects a length that overruns the message', async t => {
  t.throws(() => readEmbeddedMessage(Buffer.from([18, 5, 1]), 2), MalformedMessageError)
})

/** Encodes a length-delimited field. The field number must be below 16. */
function field(number: number, message: Buffer): Buffer {
  const length: number[] = []
  let rest = message.length
  for (; rest > 127; rest = Math.floor(rest / 128)) length.push((rest % 128) + 128)
  return Buffer.concat([Buffer.from([number * 8 + 2, ...length, rest]), message])
}
