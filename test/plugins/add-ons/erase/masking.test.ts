import t from 'tap'
import { parseField } from '../../../../plugins/add-ons/erase/fields.js'
import { parseEncryptionRules } from '../../../../plugins/add-ons/erase/identifiers.js'
import {
  ErasedValues,
  literalsOf,
  maskEvent,
  SEARCHED_TREE_BYTES_MAX,
  someLiteral
} from '../../../../plugins/add-ons/erase/masking.js'
import { isConstantLike } from '../../../../plugins/add-ons/erase/shapes.js'
import type { Event } from '../../../../src/wire/generated/event.js'
import { READ, readEventContent, wrapMessage } from '../../../../src/wire/index.js'
import { eventOf, mask } from './mask.js'

t.test('a field keeps its JSON type, and every other byte stays', async t => {
  for (const [json, fields, expected] of [
    ['{ "a" : "é\\"x", "big": 9007199254740993 }', ['$.a'], '{ "a" : "", "big": 9007199254740993 }'],
    ['{"n":-1.5e3,"b":true,"l":[1],"z":null}', ['$[*]'], '{"n":0,"b":false,"l":[],"z":null}'],
    ['{"o":{"s":"x","i":{"n":4,"z":null}},"k":1}', ['$.o'], '{"o":{"s":"","i":{"n":0,"z":null}},"k":1}'],
    ['{"a":"x","\\u0061":"y"}', ['$.a'], '{"a":"","\\u0061":""}'],
    ['{"a":"x","l":[{"a":{"a":"y"}}]}', ['$..a'], '{"a":"","l":[{"a":{"a":""}}]}'],
    ['{"l":[{"a":1},{"a":2}]}', ['$.l[1].a'], '{"l":[{"a":1},{"a":0}]}'],
    ['{"l":[{"a":1},{"a":2}]}', ['$.l[*].a', '$.l'], '{"l":[]}'],
    ['{"a.b":"x","a":{"b":"y"}}', ["$['a.b']"], '{"a.b":"","a":{"b":"y"}}'],
    ['{"a":"x","m":{"ann":1}}', ['$.a="a=:$.b"', '$.m={}'], '{"a":"a=:$.b","m":{}}'],
    ['{"a":"x","b":"y"}', ['a.Api$Joined:$.a', 'Left:$.b'], '{"a":"","b":"y"}'],
    ['"x"', ['$'], '""'],
    ['<a>x</a>', ['Left:$.a'], '<a>x</a>']
  ] as const)
    t.equal(mask(json, ...fields), expected, fields.join(' '))
})

t.test('a string keeps its shape, and nothing else', async t => {
  for (const [value, expected] of Object.entries({
    '7d444840-9dc0-41d1-b245-5ffdce74fad2': '00000000-0000-4000-8000-000000000000',
    '7D444840-9DC0-F1D1-0245-5FFDCE74FAD2': '00000000-0000-0000-0000-000000000000',
    '01ARZ3NDEKTSV4RRFFQ69G5FAV': '0'.repeat(26),
    '507f1f77bcf86cd799439011': '0'.repeat(24),
    '1990-05-17': '1970-01-01',
    '17.05.1990': '01.01.1970',
    '19900517': '19700101',
    '19900517103000': '19700101000000',
    '17051990': '10101970',
    'IAENuAAAAAAAAAAAAAAAAQ==': 'AAAAAAAAAAAAAAAAAAAAAA==',
    '1990-05': '1970-01',
    '--05-17': '--01-01',
    '1990-05-17T10:30:15.123Z': '1970-01-01T00:00:00.000Z',
    '1990-05-17T10:30-06:00[America/Denver]': '1970-01-01T00:00+00:00[UTC]',
    '1990-05-17 10:30:15.5 CEST': '1970-01-01 00:00:00.0 UTC',
    '9:30': '00:00',
    'Europe/Amsterdam': 'UTC',
    'Canada/Eastern': 'UTC',
    CET: 'UTC',
    'Canada/Ada': '',
    '1990-05-17T01:02:03+02:00[CET]': '1970-01-01T00:00:00+00:00[UTC]',
    '17 May 1990': '01 May 1970',
    'March 7, 1990': 'May 01, 1970',
    'Wed, 7 Mar 1990 10:30:15 GMT': 'Fri, 01 May 1970 00:00:00 GMT',
    PT1H30M: 'PT0S',
    P36Y2M: 'P0D',
    '-5200.50': '0.00',
    '4111111111111111': '0',
    '+31612345678': '+10000000000',
    'ada+1@example.com': 'erased@example.invalid',
    'https://ada:pw@example.com/me?id=7': 'https://example.invalid/',
    'urn:user:ada': 'urn:erased:0',
    '192.0.2.7': '0.0.0.0',
    '192.0.2.7:443': '0.0.0.0:0',
    '2001:db8::7': '::',
    '00:1A:2b:3c:4d:5e': '00:00:00:00:00:00',
    'Born on 1990-05-17': '',
    'Note:ada': '',
    [`${'1'.repeat(500)}x`]: ''
  }))
    t.equal(mask(JSON.stringify(value), '$'), JSON.stringify(expected), value.slice(0, 50))
})

t.test("Jackson's dates and type markers stay loadable, and the keys of a map go", async t => {
  for (const [json, expected, field = '$'] of [
    ['[1990,5,17]', '[1970,1,1]'],
    ['[1990,5,17,10,30,15,123000000]', '[1970,1,1,0,0,0,0]'],
    ['[10,30,"-06:00"]', '[0,0,"+00:00"]'],
    ['[52.01,4.36]', '[0,0]'],
    ['642940215.123000000', '0'],
    ['["java.util.ArrayList",[1990,5,17]]', '["java.util.ArrayList",[]]'],
    ['["java.time.LocalDate",[1990,5,17]]', '["java.time.LocalDate",[1970,1,1]]'],
    ['["java.math.BigDecimal",5]', '["java.math.BigDecimal",0]'],
    ['["[Ljava.lang.String;",["x"]]', '["[Ljava.lang.String;",[]]'],
    ['["java.util.Collections$SingletonList",["x"]]', '["java.util.Collections$SingletonList",[""]]'],
    ['["java.util.HashMap",{"Ada":1}]', '["java.util.HashMap",{}]'],
    ['{"@class":"java.util.HashMap", "Ada":1, "Bob":2}', '{"@class":"java.util.HashMap"}'],
    ['{"a@b.c":1, "n":2, "1990-05-17":3, "A L":4}', '{"n":0}'],
    ['{"@type":"card","n":"x"}', '{"@type":"card","n":""}', '$[*]'],
    [
      '["a.E",{"l":["java.util.ArrayList",[["a.G",{"n":"x"}]]]}]',
      '["a.E",{"l":["java.util.ArrayList",[["a.G",{"n":""}]]]}]',
      '$.l[0].n'
    ],
    ['{"com.acme.Card":{"n":"x"}}', '{"com.acme.Card":{"n":""}}', '$.n'],
    ['["java.util.ArrayList",["x"]]', '["java.util.ArrayList",["y"]]', '$=["y"]'],
    ['["java.util.ArrayList",["x"]]', '["java.util.LinkedList",[]]', '$=["java.util.LinkedList",[]]'],
    ['{"e":["com.acme.Diet","VEGAN"]}', '{"e":null}', '$.e=null'],
    [
      '{"m":{"Ada":1,"Bob":2},"p":{"Card":{"n":1}},"c":{".Card":{"n":1}}}',
      '{"m":{},"p":{"Card":{"n":0}},"c":{".Card":{"n":0}}}'
    ],
    ['{"Home":{"City":"Delft"}}', '{"Home":{"City":""}}'],
    ['{"paymentType":"card","holder":"Ada"}', '{"paymentType":"card","holder":""}'],
    ['{"l":[{"@id":1,"n":"x"},{"n":"y"}],"bill":1,"n":5}', '{"l":[{"@id":1,"n":""}],"bill":1,"n":0}'],
    ['{"@id":"https://example.com/ada"}', '{"@id":"https://example.invalid/"}'],
    ['["ada.Lovelace","x"]', '[]'],
    ['[".NET","Java"]', '[]']
  ] as [string, string, string?][])
    t.equal(mask(json, field), expected, json)
})

t.test('what may be an enum or a type marker is reported', async t => {
  const event = eventOf('{"o":{"type":"card","diet":"VEGAN","zone":"UTC","pair":["iban",{}],"l":["RED"]}}')
  const { payload } = maskEvent(event, [parseField('$.o')])!
  t.same(
    [[...payload!.constants.keys()], [...payload!.keptPaths]],
    [['$.o.diet'], ['$.o.type', '$.o.pair[0]']]
  )
  const named = maskEvent(event, ['$.o', '$.o.diet="NONE"', '$.o.type', '$.o.pair[0]'].map(parseField))!
  t.same(
    [named.payload!.constants.size, named.payload!.keptPaths.size],
    [0, 0],
    'unless the operator names it'
  )
  t.match(named.payload!.result(), '{"type":"","diet":"NONE"')
})

t.test('names that may be the keys of a map are reported, without printing them', async t => {
  const event = eventOf('{"a":{"Lovelace":{"diet":"VEGAN"}},"b":{"山田太郎":"x","n":1},"c":{"n":1}}')
  const { keptKeys, constants } = maskEvent(event, [parseField('$')])!.payload!
  t.same([...keptKeys, ...constants.keys()], ['$.a', '$.b', '$.a[*].diet'])
})

t.test('the constant of an enum may have a number in it', async t => {
  const constants = ['B2C', 'OVER65', 'U18', 'TIER_1']
  t.same([...constants, 'AB123CD', 'DE89370400440532013000'].filter(isConstantLike), constants)
})

t.test('a list or a map keeps the entries that hold an identifier', async t => {
  const event = eventOf(
    '{"l":["c-7","x"],"m":{"c-7":"x","A L":"y"},"n":[7,8,1,2,3,4,5,6],"time":[7,30],"born":[1990,5,7]}'
  )
  const typed = eventOf('["java.util.HashMap",{"c-7":"x","c-8":"y"}]')
  const masked = (event: Buffer) =>
    maskEvent(event, [parseField('$')], { identifiers: ['c-7', '7'], rules: [] })!.payload!.result()
  t.equal(masked(event), '{"l":["c-7"],"m":{"c-7":""},"n":[7],"time":[7,0],"born":[1970,1,1]}')
  t.equal(masked(typed), '["java.util.HashMap",{"c-7":""}]')
})

t.test('a subject is replaced only together with what its key encrypts', async t => {
  const event = eventOf('{"l":[{"id":"a","n":"x"},{"id":"b","n":"y"}]}')
  const identity = { identifiers: [], rules: parseEncryptionRules(['a.Api$Joined:$.l[*].id:$.l[*].n']) }
  const masked = (...texts: string[]) => maskEvent(event, texts.map(parseField), identity)!.payload!
  t.equal(masked('$.l[0].id="c"', '$.l[0].n').result(), '{"l":[{"id":"c","n":""},{"id":"b","n":"y"}]}')
  const moved = masked('$.l[1].id="c"', '$.l[0].n')
  t.same([moved.subjectFields.size, moved.result()], [1, '{"l":[{"id":"a","n":""},{"id":"b","n":"y"}]}'])
})

t.test('a short value is found as a word', async t => {
  const values = new ErasedValues()
  for (const value of ['Ada', '山田', 'a.b', '7']) values.add({ value, isString: true })
  const isFound = (value: string) => values.areInLiteral({ value, isString: true })
  const texts = ['Dear Ada Byron', 'Hi,\nADA', '山田様', '7']
  t.same([...texts, 'Canada', 'Adam', 'a-b', 'room 7'].filter(isFound), texts)
})

t.test('what cannot be masked safely is refused', async t => {
  for (const payload of ['text', '{"a":1,}', '{"a":1}//', Buffer.of(0x22, 0xff, 0x22), '['.repeat(100_000)])
    t.equal(mask(payload, '$.a'), undefined)
  t.throws(() => mask('{"a":1}', '$.a="x"'), /replace a JSON number with a JSON string/)
  for (const text of ['', '.email', 'email', '$.', '$.a b', '$[x]'])
    t.throws(() => parseField(text), /single quotes/)
  t.throws(() => parseField('$.a=erased'), /double quotes/)
})

t.test('a metadata entry is masked by its name, and the others keep their exact values', async t => {
  // The entry `big`, with the sint64 2^62 + 1.
  const big = wrapMessage(7, Buffer.from('0a03626967120b1082808080808080808001', 'hex'))
  const metaData: Event['metaData'] = {
    email: { data: { $case: 'textValue', value: 'ann@example.com' } },
    age: { data: { $case: 'numberValue', value: 41 } },
    user: {
      data: { $case: 'bytesValue', value: { type: 'User', revision: '', data: Buffer.from('{"n":1}') } }
    }
  }
  const fields = ['$.email', '$.age', '$.user'].map(parseField)
  const values = new ErasedValues()
  const { event } = maskEvent(Buffer.concat([eventOf('{}', metaData), big]), fields, undefined, values)!
  t.strictSame(Object.fromEntries(readEventContent(event!).metaData()), {
    big: 2n ** 62n + 1n,
    email: 'erased@example.invalid',
    age: 0n
  })
  t.equal(maskEvent(event!, fields)!.event, undefined, 'masking again changes nothing')
  t.ok(values.areIn('<to>Ann@Example.com</to>'))
  t.same(
    [values.areIn('1741'), values.areInIdentifier('41')],
    [false, true],
    'a short value must match as a whole'
  )
})

t.test('the values that are looked for are bounded', async t => {
  const values = new ErasedValues()
  for (let n = 0; n < 1000; n++) values.add({ value: `value-${n}`, isString: true })
  values.add({ value: 'value-0', isString: true })
  t.notOk(values.isIncomplete)
  values.add({ value: 'one more', isString: true })
  t.same([values.isIncomplete, values.areIn('one more')], [true, false])
})

t.test('a large payload is searched for all that its tree has', async t => {
  const padding = ' '.repeat(SEARCHED_TREE_BYTES_MAX)
  for (const payload of [
    '{"name":"Ren\\u00e9e \\"R\\"","ids":[1.50,{"orderId":9007199254740993}],"ok":true,"none":null}',
    '{"customerId":["java.lang.Long",7],"orderId":{"com.acme.OrderId":"8"},"after":{"a":{}},"z":1}',
    '"text"',
    '{"broken":"Ada",',
    '{"comment":1} // Ada',
    `${'['.repeat(502)}"Ada"${']'.repeat(502)}`,
    `${'['.repeat(50_000)}"Ada"${']'.repeat(50_000)}`,
    '<a b="O&apos;Hara"/>',
    'Ada'
  ]) {
    const event = eventOf(payload + padding, { user: { data: { $case: 'textValue', value: 'bob' } } })
    const message = READ.event(event).message!
    for (const { path, value, isString } of literalsOf(message, event)) {
      const name = path.at(-1)
      const isFound = someLiteral(
        message,
        each =>
          each.value === value &&
          each.isString === isString &&
          (typeof name === 'number' || each.path.at(-1) === name),
        event
      )
      t.ok(isFound, `${value.trim().slice(0, 20)} in ${payload.slice(0, 20)}`)
    }
  }
  const { message } = READ.event(eventOf(`{"a":17}${padding}`))
  t.notOk(
    someLiteral(message!, ({ path }) => path.length === 0),
    'valid JSON does not count as one text'
  )
})
