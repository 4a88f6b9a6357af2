/** What `applications/serializers.slow.test.ts` does not get from the framework: older and rarer forms, and bad input. */
import * as fc from 'fast-check'
import t from 'tap'
import { encodeAggregateEvent } from '../../../../../plugins/add-ons/import-export/parse-line.js'
import {
  detectSerializer,
  formatMetadata,
  type Metadata,
  parseMetadata,
  SERIALIZERS
} from '../../../../../plugins/add-ons/import-export/postgres/metadata.js'
import { RowOrder } from '../../../../../plugins/add-ons/import-export/postgres/row-order.js'
import {
  planTokens,
  type TokenOptions
} from '../../../../../plugins/add-ons/import-export/postgres/token-plan.js'
import type { TokenEntry } from '../../../../../plugins/add-ons/import-export/postgres/token-store.js'
import { GAP_AWARE, GLOBAL } from './fixture.js'

const REPLAY = 'org.axonframework.eventhandling.ReplayToken'
const MULTI = 'org.axonframework.eventhandling.MultiSourceTrackingToken'

/** The rows have the indexes 1, 3 and 5. */
function plan(entries: TokenEntry[], options: Partial<TokenOptions> = {}) {
  const order = new RowOrder()
  for (const index of [1, 3, 5]) order.push(index)
  const defaults = {
    destination: 'myelin',
    context: 'c',
    shared: 3,
    isContextAhead: true,
    isDcb: false,
    except: [],
    multiSources: []
  } as const
  return planTokens(entries, new Map(), { ...defaults, order, ...options })
}

/** Returns a converted token as `TYPE TEXT`, or its obstacle. */
function convert(type: string, text: string, options?: Partial<TokenOptions>): string | undefined {
  const { changes, obstacles } = plan(
    [{ table: { claim: {} }, processor: 'p', key: '0', token: { type, text } } as TokenEntry],
    options
  )
  return obstacles[0] ?? (changes[0] && `${changes[0].token.type} ${changes[0].token.text}`)
}

t.test('scalar metadata survives every serializer', async () => {
  const value = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.boolean(),
    fc.constant(null),
    fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(integer => ({ integer: String(integer) })),
    fc
      .double({ noNaN: true, noDefaultInfinity: true })
      .map(double => ({ double: Object.is(double, -0) ? '-0' : double }))
  )
  const encode = (metadata: Metadata) => encodeAggregateEvent({ metadata })
  fc.assert(
    fc.property(
      fc.dictionary(fc.string({ unit: 'binary' }), value),
      fc.constantFrom(...SERIALIZERS),
      (metadata, serializer) =>
        encode(parseMetadata(formatMetadata(metadata, serializer))).equals(encode(metadata))
    )
  )
})

t.test(
  'class names in metadata are recognized in each form, unless the serializer is said to write none',
  async t => {
    const bytes = (type: string, data: string) => ({ k: { bytes: { type, data } } })
    const map = 'org.axonframework.messaging.MetaData'
    t.strictSame(parseMetadata('{"k":{"@class":"a.B","n":1.50}}'), bytes('a.B', '{"n":1.50}'))
    t.strictSame(
      parseMetadata('{"k":["example.com","x"]}'),
      bytes('java.util.ArrayList', '["example.com","x"]')
    )
    t.strictSame(parseMetadata('{"k":["a.B","x"]}', 'jackson'), bytes('java.util.ArrayList', '["a.B","x"]'))
    t.strictSame(
      parseMetadata('{"k":9223372036854775808}'),
      bytes('java.math.BigInteger', '9223372036854775808')
    )
    t.strictSame(parseMetadata(`{"@class":"${map}","k":"x"}`), { k: 'x' })
    t.strictSame(parseMetadata(`["${map}",{"k":["java.util.UUID","3"]}]`), bytes('java.util.UUID', '"3"'))
    t.throws(() => parseMetadata(`["${map}",{"k":["a.B",{}]}]`), /a.B may be final/)
    t.strictSame(
      parseMetadata(`["${map}",{"k":["a.B",{}]}]`, 'jackson-non-final'),
      bytes('a.B', '["a.B",{}]')
    )
    t.strictSame(
      parseMetadata(`["${map}",{"k":["java.util.Date",1]}]`),
      bytes('java.util.Date', '["java.util.Date",1]')
    )
    t.equal(formatMetadata(bytes('a.B', '{"@class":"a.B","n":1}'), 'jackson-typed'), '{"k":["a.B",{"n":1}]}')
    const detect = (metadata: string, payload = '{}') => detectSerializer([{ metadata, payload }])
    t.strictSame(
      [
        detect('{}'),
        detect('{}', '{"l":["java.util.ArrayList",[]]}'),
        detect(`["${map}",{}]`),
        detect('<meta-data/>'),
        detect('')
      ],
      [...SERIALIZERS, undefined]
    )
  }
)

t.test("XStream's references are resolved, or refused if a value would lose what they point to", async t => {
  const xml = (...values: string[]) =>
    `<meta-data>${values.map((value, i) => `<entry><string>k${i}</string>${value}</entry>`).join('')}</meta-data>`
  const value = '<a.B_-C><x/><y reference="../x"/></a.B_-C>'
  const parsed = { bytes: { type: 'a.B$C', data: value } }
  t.strictSame(parseMetadata(xml(value, '<a.B_-C reference="../../entry/a.B_-C"/>')), {
    k0: parsed,
    k1: parsed
  })
  t.throws(
    () => parseMetadata(xml(value, '<a.D><z reference="../../../entry/a.B_-C/x"/></a.D>')),
    /"k1" shares an object/
  )
})

t.test('metadata that is malformed, or in the format of another serializer, is refused', async t => {
  for (const text of ['[1]', 'null', '{"a":', '<meta-data><entry>', '<a><b/></a>', '<a></b>'])
    t.throws(() => parseMetadata(text), text)
  t.throws(
    () => formatMetadata({ k: { bytes: { type: 'uuid', data: '<uuid>3</uuid>' } } }, 'jackson'),
    /under "k" is not in the format/
  )
  t.throws(
    () => formatMetadata({ k: { bytes: { type: 'a.B', data: '{}' } } }, 'xstream'),
    /under "k" is not in the format/
  )
})

t.test('tokens of older versions and of other typing are converted', async t => {
  const [legacy, legacyGlobal] = [GAP_AWARE, GLOBAL].map(name =>
    name.replace('eventhandling', 'eventsourcing.eventstore')
  )
  const gaps =
    '<gaps class="java.util.concurrent.ConcurrentSkipListSet"><m><long>3</long><boolean>true</boolean></m></gaps>'
  t.equal(
    convert(legacy!, `<${legacy}><index>4</index>${gaps}</${legacy}>`),
    `${legacyGlobal} <${legacyGlobal}><globalIndex>0</globalIndex></${legacyGlobal}>`
  )
  t.equal(
    convert(GAP_AWARE, `["${GAP_AWARE}",{"index":3,"gaps":null}]`),
    `${GLOBAL} ["${GLOBAL}",{"globalIndex":1}]`
  )
  t.equal(
    convert(GLOBAL, '{"globalIndex":1}', { destination: 'postgres' }),
    `${GAP_AWARE} {"index":3,"gaps":null}`
  )
})

t.test("a replay's context stays as it is, even if it is a token", async t => {
  const context = `"context": {"@class":"${GAP_AWARE}","index":5,"gaps":[],"n":1.50}`
  t.equal(
    convert(REPLAY, `{"tokenAtReset":{"@class":"${GAP_AWARE}","index":5,"gaps":[]}, ${context}}`),
    `${REPLAY} {"tokenAtReset":{"@class":"${GLOBAL}","globalIndex":2}, ${context}}`
  )
})

t.test('only the named source of several is converted, however often', async t => {
  const token = (own: string) =>
    `{"trackingTokens":{"own":${own},"other":{"@c":".GapAwareTrackingToken","index":99,"gaps":[]}}}`
  const [before, after] = [
    token('{"@c":".GapAwareTrackingToken","index":1,"gaps":[]}'),
    token('{"@c":".GlobalSequenceTrackingToken","globalIndex":0}')
  ]
  t.match(convert(MULTI, before), '--multi-source')
  t.match(convert(MULTI, before, { multiSources: ['typo'] }), '--multi-source')
  t.equal(convert(MULTI, before, { multiSources: ['own'] }), `${MULTI} ${after}`)
  t.equal(convert(MULTI, after, { multiSources: ['own'] }), undefined)
})

t.test('a token that cannot be translated with certainty is an obstacle', async t => {
  const back = { destination: 'postgres' } as const
  t.match(convert(GAP_AWARE, '\ufffd\ufffd\0\x05'), 'neither JSON nor XML')
  t.match(convert(GAP_AWARE, '{"gaps":[]}'), 'lacks a position')
  t.match(convert(REPLAY, '{"currentToken":{"index":1,"gaps":[]}}'), 'no class name')
  t.match(convert(GAP_AWARE, '{"index":5,"gaps":[3]}'), 'has to catch up')
  t.match(convert(GLOBAL, '{"globalIndex":3}', back), 'beyond the last event')
  const version5 =
    'org.axonframework.messaging.eventhandling.processing.streaming.token.GlobalSequenceTrackingToken'
  t.match(convert(version5, '{"globalIndex":1}', { ...back, isDcb: true }), 'depends on the storage engine')
})

t.test('the segments of a processor of version 5 must be at the same position', async t => {
  const table = { claim: {} }
  const obstaclesOf = (prefix: string, ...indexes: number[]) => {
    const tokens = indexes.map(index => ({
      type: `${prefix}.GapAwareTrackingToken`,
      text: `{"index":${index},"gaps":[]}`
    }))
    return plan(tokens.map((token, i) => ({ table, processor: 'p', key: `${i}`, token }) as TokenEntry))
      .obstacles
  }
  t.match(obstaclesOf('org.axonframework.messaging.token', 1, 3), [/p has segments at different positions/])
  t.strictSame(obstaclesOf('org.axonframework.messaging.token', 3, 4), [])
  t.strictSame(obstaclesOf('org.axonframework.eventhandling', 1, 3), [])
})
