import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import * as fc from 'fast-check'
import t from 'tap'
import { type LogEvent, sortTags } from '../../../../plugins/add-ons/import-export/event-log.js'
import { formatLine } from '../../../../plugins/add-ons/import-export/format-line.js'
import { fileInput } from '../../../../plugins/add-ons/import-export/input.js'
import { parseLine } from '../../../../plugins/add-ons/import-export/parse-line.js'
import { readLines } from '../../../../plugins/add-ons/import-export/read-lines.js'
import { encodeKeyValuePair, wrapMessage } from '../../../../src/wire/index.js'
import { collect } from '../../../client/support/helpers.js'
import { testDirectory } from '../../../support/test-directory.js'

const text = fc
  .oneof(fc.string({ unit: 'binary' }), fc.constantFrom('__proto__', 'constructor', '\ufeff', '\ufffd', '\n'))
  .map(value => Buffer.from(value))
const data = fc.oneof(
  text,
  fc.uint8Array().map(bytes => Buffer.from(bytes))
)
const int64 = fc.oneof(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(-(2n ** 54n), 2n ** 54n))
const written = (write: (writer: BinaryWriter) => BinaryWriter) =>
  Buffer.from(write(new BinaryWriter()).finish())
const message = (...fields: fc.Arbitrary<Buffer>[]) => fc.tuple(...fields).map(parts => Buffer.concat(parts))
/** Like protobuf libraries, these omit default values. */
const bytesField = (field: number, value: fc.Arbitrary<Buffer>) =>
  value.map(bytes => (bytes.length === 0 ? bytes : wrapMessage(field, bytes)))
const int64Field = (field: number) =>
  int64.map(value =>
    written(writer => (value === 0n ? writer : writer.tag(field, WireType.Varint).int64(value)))
  )
const optional = (value: fc.Arbitrary<Buffer>) => fc.option(value, { nil: Buffer.alloc(0), freq: 2 })
const payload = message(bytesField(1, text), bytesField(2, text), bytesField(3, data))
const typedValue = fc.oneof(
  fc.constant(Buffer.alloc(0)),
  text.map(value => wrapMessage(1, value)),
  int64.map(value => written(writer => writer.tag(2, WireType.Varint).sint64(value))),
  fc.boolean().map(value => Buffer.of(24, Number(value))),
  fc.double().map(value => written(writer => writer.tag(4, WireType.Bit64).double(value))),
  fc.constant(Buffer.from('21010000000000f8ff', 'hex')),
  payload.map(value => wrapMessage(5, value))
)
const metadata = (field: number, value: fc.Arbitrary<Buffer>) =>
  optional(fc.tuple(text, value).map(([key, bytes]) => wrapMessage(field, encodeKeyValuePair(key, bytes))))
const tags = fc
  .array(fc.record({ key: data, value: data }), { maxLength: 3 })
  .map(list => sortTags(list.map(tag => ({ ...tag }))))
const classic = message(
  bytesField(1, text),
  bytesField(2, text),
  optional(int64Field(3)),
  bytesField(4, text),
  optional(int64Field(5)),
  optional(payload.map(value => wrapMessage(6, value))),
  metadata(7, typedValue)
)
const dcb = message(
  bytesField(1, text),
  optional(int64Field(2)),
  bytesField(3, text),
  bytesField(4, text),
  bytesField(5, data),
  metadata(6, text)
)
const event: fc.Arbitrary<LogEvent> = fc.oneof(
  fc.record({
    token: fc.nat(),
    api: fc.constant('aggregate' as const),
    bytes: classic,
    tags: fc.option(tags, { nil: undefined })
  }),
  fc.record({ token: fc.nat(), api: fc.constant('dcb' as const), bytes: dcb, tags })
)
const parse = (line: string) => parseLine(Buffer.from(line))

t.test('any event survives a line byte for byte', async t => {
  const property = fc.asyncProperty(event, async original =>
    assert.deepEqual(await parse(formatLine(original)), { ...original })
  )
  await t.resolves(fc.assert(property, { numRuns: process.env.CI_FULL === '1' ? 2000 : 500 }))
})

t.test('the order of metadata does not affect the line, and repeated keys are kept', async t => {
  const withKeys = (...keys: string[]) => {
    const bytes = Buffer.concat(
      keys.map(key => wrapMessage(6, encodeKeyValuePair(Buffer.from(key), Buffer.from('v'))))
    )
    return formatLine({ token: 0, api: 'dcb', bytes, tags: [] })
  }
  t.equal(withKeys('b', '10', 'a', '9'), withKeys('9', 'a', 'b', '10'))
  t.match(withKeys('a', 'a'), '"protobuf"')
})

t.test('a malformed line says what is wrong', async t => {
  const withMembers = (members: string) => `{"id":"1","timestamp":1,${members}}`
  for (const [line, problem] of [
    ['[]', /not a JSON object/],
    [withMembers('"paylod":{}'), /paylod is not allowed/],
    [withMembers('"token":-1'), /token must be an integer from 0/],
    [withMembers('"payload":{"data":{"base64":"a b"}}'), /not valid, padded base64/],
    [withMembers('"payload":{"data":"\\ud800"}'), /unpaired surrogate/],
    [withMembers('"metadata":{"a":1.5}'), /metadata.a must be/],
    [withMembers('"metadata":{"a":9007199254740993}'), /metadata.a must be/],
    [withMembers('"metadata":{"a":{}}'), /metadata.a must/],
    [withMembers('"metadata":{"a":{"integer":"9223372036854775808"}}'), /fits in 64 bits/],
    [withMembers('"metadata":{"a":{"double":"x"}}'), /a double must be/],
    [withMembers('"name":"N","metadata":{"a":1}'), /metadata.a must be a string/],
    ['{"protobuf":{"api":"dcb","base64":"Cg=="}}', /./],
    ['{"token":1}', /id is missing/]
  ] as const)
    await t.rejects(parse(line), problem, line)
  await t.rejects(parseLine(Buffer.of(0x22, 0xff, 0x22)), /not valid UTF-8/)
})

t.test('lines are read across chunks, with their numbers and a bounded length', async t => {
  const path = join(testDirectory(t), 'lines')
  const long = 'x'.repeat(700_000)
  writeFileSync(path, `\ufeffone\n\n\r\n${long}\nlast`)
  const { signal } = new AbortController()
  t.same(
    (await collect(readLines(fileInput(path), signal)))
      .flat()
      .map(({ number, bytes, end }) => [number, bytes.toString(), end]),
    [
      [1, 'one', 7],
      [4, long, 700_011],
      [5, 'last', undefined]
    ]
  )
  await t.rejects(
    collect(readLines(fileInput(path), signal, 300_000)),
    /Line 4 .* is longer than 300000 bytes/
  )
})
