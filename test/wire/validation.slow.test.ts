import { isUtf8 } from 'node:buffer'
import { fileURLToPath } from 'node:url'
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader'
import * as fc from 'fast-check'
import t from 'tap'
import { Command, CommandResponse } from '../../src/wire/generated/command.js'
import { Event as DcbEvent } from '../../src/wire/generated/dcb.js'
import { Event } from '../../src/wire/generated/event.js'
import { messageFields } from '../../src/wire/generated/fields.js'
import { QueryRequest } from '../../src/wire/generated/query.js'
import {
  type Codec,
  decodeMessage,
  encodeMessage,
  MalformedMessageError,
  messageSchema,
  ServerError,
  validateMessage,
  wrapMessage
} from '../../src/wire/index.js'
import { ENTRIES_MAX, EXTRA_FIELDS_MAX, type MessageType } from '../../src/wire/scan/validation.js'
import {
  applyCorruption,
  commandResponses,
  commands,
  corruptions,
  events,
  queryRequests,
  runs,
  unknownFields
} from './messages.js'

const EVENT = messageSchema('event.Event')
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const repeat = (field: Buffer, times: number): Buffer => Buffer.alloc(field.length * times, field)

const protobufJs = loadSync(['event.proto', 'dcb.proto', 'command.proto', 'query.proto'], {
  includeDirs: [fileURLToPath(new URL('../../../proto', import.meta.url))]
})

function decodeWithProtobufJs(type: MessageType, bytes: Buffer): object {
  const definition = protobufJs[`io.axoniq.axonserver.grpc.${type}`] as MessageTypeDefinition<object, object>
  return definition.deserialize(bytes)
}

function isAccepted(validate: () => unknown): boolean {
  try {
    validate()
    return true
  } catch (error) {
    if (error instanceof MalformedMessageError || error instanceof ServerError) return false
    throw error
  }
}

const dcbEvents: fc.Arbitrary<DcbEvent> = fc.record({
  identifier: fc.uuid(),
  timestamp: fc.maxSafeInteger(),
  name: fc.string({ unit: 'binary' }),
  version: fc.string(),
  payload: fc.string().map(text => Buffer.from(text)),
  metadata: fc.dictionary(fc.string(), fc.string({ unit: 'binary' }), { maxKeys: 4 })
})

/** A field with a low number and any wire type, whose value is either valid or a padded varint. It is wrapped in up to two fields. */
const strayFields = fc
  .tuple(
    fc.integer({ min: 1, max: 9 }),
    fc.constantFrom('0 01', '0 808080808001', '1 0102030405060708', '2 00', '2 8080808000', '5 01020304'),
    fc.array(fc.integer({ min: 1, max: 7 }), { maxLength: 2 })
  )
  .map(([number, value, parents]) =>
    parents.reduce<Buffer>(
      (inner, parent) => wrapMessage(parent, inner),
      Buffer.concat([Buffer.of(number * 8 + Number(value[0])), hex(value.slice(1))])
    )
  )

function agreesWithDecoders<T>(type: MessageType, codec: Codec<T>, messages: fc.Arbitrary<T>): void {
  const schema = messageSchema(type)
  t.test(`${type}: accepts what encoders write, and what it accepts can be decoded`, async t => {
    const outcomes = { accepted: 0, refused: 0 }
    const changes = fc.array(fc.oneof(corruptions, strayFields), { minLength: 10, maxLength: 10 })
    fc.assert(
      fc.property(messages, unknownFields, changes, (message, unknown, list) => {
        const valid = Buffer.concat([encodeMessage(codec, message), unknown])
        validateMessage(valid, schema)
        for (const change of list) {
          const bytes = 'cut' in change ? applyCorruption(valid, change) : Buffer.concat([change, valid])
          if (isAccepted(() => validateMessage(bytes, schema))) {
            outcomes.accepted++
            decodeMessage(codec, bytes)
            decodeWithProtobufJs(type, bytes)
          } else outcomes.refused++
        }
      }),
      runs(150)
    )
    t.ok(outcomes.accepted > 200 && outcomes.refused > 200, JSON.stringify(outcomes))
  })
}

agreesWithDecoders('event.Event', Event, events)
agreesWithDecoders('event.dcb.Event', DcbEvent, dcbEvents)
agreesWithDecoders('command.Command', Command, commands)
agreesWithDecoders('command.CommandResponse', CommandResponse, commandResponses)
agreesWithDecoders('query.QueryRequest', QueryRequest, queryRequests)

t.test('every message type of the protocol has a schema', async t => {
  const types = Object.keys(messageFields) as MessageType[]
  t.strictSame(
    types.map(type => messageSchema(type).name),
    types
  )
})

t.test('refuses valid protobuf on which protobuf.js fails', async t => {
  const cases = [
    ['30 7f', /event\.Event\.payload has wire type 0 instead of 2/],
    ['3a 03 0a0161', /MetaDataEntry has no value/],
    ['40 808080808001', /event\.Event\.snapshot exceeds 32 bits/],
    ['0a 808080808000', /a tag or a length exceeds 32 bits/]
  ] as const
  for (const [bytes, message] of cases) {
    t.throws(() => decodeWithProtobufJs('event.Event', hex(bytes)))
    t.throws(() => validateMessage(hex(bytes), EVENT), { name: 'MalformedMessageError', message })
  }
})

t.test('refuses invalid protobuf', async t => {
  const cases = {
    'a zero tag': '00',
    'a varint that overflows': '18 ffffffffffffffffff02',
    'a truncated varint': '18 80',
    'a field that overruns its embedded message': '32 02 0a02 6161',
    'a truncated double': '3a 05 12 03 210102',
    'an end-group tag without a start': '7c',
    'an unterminated group': '7b 0801',
    'groups that overlap': '7b 73 7c 74',
    'deeply nested groups': '7b'.repeat(17) + '7c'.repeat(17),
    'wire type 7': '7f'
  }
  for (const [name, bytes] of Object.entries(cases))
    t.throws(() => validateMessage(hex(bytes), EVENT), MalformedMessageError, name)
})

t.test('accepts exactly the strings that are UTF-8', async t => {
  const edges = [0x41, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc1, 0xc2, 0xdf, 0xe0, 0xed, 0xef]
  const byte = fc.constantFrom(...edges, 0xf0, 0xf1, 0xf4, 0xf5)
  const texts = fc.tuple(fc.array(byte, { maxLength: 4 }), fc.constantFrom(0, 0, 0, 200))
  fc.assert(
    fc.property(texts, ([bytes, padding]) => {
      const text = Buffer.concat([Buffer.alloc(padding, 'a'), Buffer.from(bytes)])
      // The field that follows starts with a continuation byte, which a truncated sequence must not borrow.
      const event = Buffer.concat([wrapMessage(1, text), hex('8001 00')])
      return isAccepted(() => validateMessage(event, EVENT)) === isUtf8(text)
    }),
    runs(4000)
  )
  t.pass()
})

t.test('bounds entries, unknown fields and repetitions, also across embedded messages', async t => {
  const entry = hex('3a 02 1200')
  t.equal(validateMessage(repeat(entry, ENTRIES_MAX), EVENT), ENTRIES_MAX)
  t.throws(() => validateMessage(repeat(entry, ENTRIES_MAX + 1), EVENT), {
    code: 'AXONIQ-2001',
    message: /at most 10000 entries.*event\.Event\.meta_data/
  })
  const atLimit = {
    'a repeated singular field': repeat(hex('3200'), EXTRA_FIELDS_MAX + 1),
    'unknown fields': repeat(hex('7800'), EXTRA_FIELDS_MAX),
    'fields in an unknown group': hex(`7b${'0800'.repeat(EXTRA_FIELDS_MAX - 1)}7c`),
    'unknown fields in entries': repeat(hex('3a 04 1202 7800'), EXTRA_FIELDS_MAX)
  }
  for (const [name, bytes] of Object.entries(atLimit)) {
    t.doesNotThrow(() => validateMessage(bytes, EVENT), name)
    t.throws(() => validateMessage(Buffer.concat([bytes, hex('7800')]), EVENT), { code: 'AXONIQ-2001' }, name)
  }
})

t.test('validates a range of a buffer', async t => {
  const bytes = hex('ff 0a0161 ff')
  t.equal(validateMessage(bytes, EVENT, 1, 4), 0)
  t.throws(() => validateMessage(bytes, EVENT, 1, 3), MalformedMessageError)
})
