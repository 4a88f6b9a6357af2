import t from 'tap'
import { parseField } from '../../../../plugins/add-ons/erase/fields.js'
import { ErasedValues, maskEvent } from '../../../../plugins/add-ons/erase/masking.js'
import { Event } from '../../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage, readEventContent, wrapMessage } from '../../../../src/wire/index.js'

const eventOf = (data: string | Buffer, metaData: Event['metaData'] = {}) =>
  encodeMessage(Event, {
    ...decodeMessage(Event, Buffer.alloc(0)),
    payload: { type: 'a.Api$Joined', revision: '1', data: Buffer.from(data) },
    metaData
  })

function mask(json: string | Buffer, ...fields: string[]): string | undefined {
  const event = eventOf(json)
  const masked = maskEvent(event, fields.map(parseField))
  return masked && readEventContent(masked.event ?? event).event.payload!.data.toString()
}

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

t.test('what cannot be masked safely is refused', async t => {
  for (const payload of [
    '<a>x</a>',
    '{"a":1,}',
    '{"a":1}//',
    Buffer.of(0x22, 0xff, 0x22),
    '['.repeat(100_000)
  ])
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
  const { event } = maskEvent(Buffer.concat([eventOf('{}', metaData), big]), fields, values)!
  t.strictSame(Object.fromEntries(readEventContent(event!).metaData()), {
    big: 2n ** 62n + 1n,
    email: '',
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
