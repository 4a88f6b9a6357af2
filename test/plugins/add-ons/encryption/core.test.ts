import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import t from 'tap'
import {
  encryptFields,
  findEncryptedFields,
  replaceFields,
  seal,
  unseal
} from '../../../../plugins/add-ons/encryption/ciphertext.js'
import { findFields } from '../../../../plugins/add-ons/encryption/fields.js'
import { PayloadError, parseJsonTree } from '../../../../plugins/add-ons/encryption/json-tree.js'
import { parseRules } from '../../../../plugins/add-ons/encryption/rules.js'

const KEY = { id: 'k'.repeat(22), bytes: randomBytes(32) }
const TAGS = [
  { key: 'student', value: 'ada' },
  { key: 'course', value: 'logic' },
  { key: 'course', value: 'art' }
]

function find(payload: string | Buffer, ...rules: string[]) {
  const event = { payload: { data: Buffer.from(payload) }, head: { aggregateIdentifier: 'agg' }, tags: TAGS }
  return findFields(event, parseRules(rules.map(rule => `T:${rule}`)).get('T')!)
}

/** Returns each field as `subject=text`. */
function listed(payload: string | Buffer, ...rules: string[]): string[] {
  const { text, fields } = find(payload, ...rules)
  return fields.map(({ subject, start, end }) => `${subject}=${text.slice(start, end)}`)
}

t.test('invalid rules are explained', async t => {
  for (const item of [
    'T',
    'T:$.id',
    ':$.id:$.a',
    'T:id:$.a',
    'T:$.id:$',
    'T:$.id:$..a',
    'T:$.id:$.a[0]',
    'T:tag.:$.a'
  ])
    t.throws(() => parseRules([item]), /must have the form TYPE:SUBJECT:FIELD/, item)
  for (const item of ['T:$.a[*].id:$.name', 'T:$.a[*].id:$.b[*].name', 'T:$.a[*].id:$.a'])
    t.throws(() => parseRules([item]), /within the same element/, item)
  for (const field of ['$.a', '$.a.b', '$.a.b.c', '$[*].b', '$.a[*]'])
    t.throws(() => parseRules(['T:$.id:$.a.b', `T:aggregate:${field}`]), /overlap/, field)
  const valid = ['T:$.id:$.a.b', 'T:$.id:$.a.c', 'a.Api$B:$.id:$.a', 'urn:shop:T:tag.x:$.a']
  t.strictSame([...parseRules(valid).keys()], ['T', 'a.Api$B', 'urn:shop:T'])
})

t.test('fields and their subjects are found', async t => {
  t.strictSame(listed('{"b":[1, 2],"a":{"x":false},"id":"7"}', '$.id:$.a', 'aggregate:$.b'), [
    'agg=[1, 2]',
    '7={"x":false}'
  ])
  t.strictSame(listed('{"a":0}', 'tag.student:$.a'), ['ada=0'])
  t.strictSame(listed('{"id":9007199254740993,"a":""}', '$.id:$.a'), ['9007199254740993=""'])
  t.strictSame(
    listed('{"id":"\\u0037","\\u0061":1,"a":2,"a":null}', '$.id:$.a'),
    ['7=1', '7=2'],
    'every spelling'
  )
  t.strictSame(listed('{"email":"a@b"}', '$.email:$.email'), ['a@b="a@b"'])
  t.strictSame(listed('{"a":[1,null,2],"b":{"x":3}}', 'aggregate:$.a[*]', 'aggregate:$.b[*]'), [
    'agg=1',
    'agg=2',
    'agg=3'
  ])
  const guests = '{"g":[{"id":1,"n":["a","b"]},{"n":null},null,{"n":["c"],"id":2}],"g":[{"id":3,"n":["d"]}]}'
  t.strictSame(listed(guests, '$.g[*].id:$.g[*].n[*]'), ['1="a"', '1="b"', '2="c"', '3="d"'])
  for (const payload of ['{}', 'null', '{"a":null}', '{"a":{"b":null}}'])
    t.strictSame(listed(payload, '$.id:$.a.b'), [], `${payload} needs no subject`)
})

t.test('a payload that cannot be encrypted is refused, without being quoted', async t => {
  const many = (count: number) => `{"id":1,"a":[${'0,'.repeat(count - 1)}0]}`
  const cases: [payload: string | Buffer, reason: RegExp, rule?: string][] = [
    ['', /not JSON/],
    ['<a>secret</a>', /not JSON/],
    ['\ufeff{"id":1,"a":"secret"}', /not JSON/],
    ['{"id":1,"a":"secret"} {"a":"secret"}', /not JSON/],
    ['{"id":1,/*secret*/"a":1}', /not JSON/],
    ['{"id":1,"a":"secret",}', /not JSON/],
    [Buffer.from('{"id":1,"a":"secret\xff"}', 'latin1'), /not JSON in UTF-8/],
    [Buffer.from('{"id":1,"a":"secret"}', 'utf16le'), /not JSON/],
    ['['.repeat(4_000_000), /more than 256 levels/],
    [many(2_000_000), /more than 200000 JSON values/],
    [many(5001), /more than 5000 fields/, '$.id:$.a[*]'],
    ['"{\\"a\\":\\"secret\\"}"', /no object for \.a/],
    ['["a.Type",{"id":1,"a":"secret"}]', /no object for \.a/],
    ['{"id":1,"a":"secret"}', /no array for \[\*\]/, '$.id:$.a[*]'],
    ...['', '"id":null,', '"id":"",', '"id":true,', '"id":{"value":"secret"},'].map(
      (id): [string, RegExp] => [`{${id}"a":"secret"}`, /\$\.a is set, but its subject \$\.id is missing/]
    ),
    ['{"id":1,"id":2,"a":"secret"}', /several values/],
    ['{"a":"secret"}', /several values/, 'tag.course:$.a'],
    ['{"a":"secret"}', /is missing/, 'tag.teacher:$.a']
  ]
  for (const [payload, reason, rule = '$.id:$.a'] of cases) {
    const error = t.throws(() => find(payload, rule), reason) as Error
    t.ok(error instanceof PayloadError && !error.message.includes('secret'))
  }
  t.equal(find(many(5000), '$.id:$.a[*]').fields.length, 5000)
})

t.test('the parser accepts exactly what JSON.parse accepts', async t => {
  const tokens = [
    ...'{}[],:"\\ \n\t\v\u00a0\u2028\u0001-+.e01/*a',
    'null',
    'true',
    '"a"',
    '"a":',
    '\\u00',
    '\\n'
  ]
  const succeeds = (parse: () => unknown) => {
    try {
      parse()
      return true
    } catch (error) {
      assert(error instanceof SyntaxError || error instanceof PayloadError)
      return false
    }
  }
  const edited = fc
    .tuple(fc.json({ maxDepth: 2 }), fc.nat(), fc.nat(1), fc.constantFrom('', ...tokens))
    .map(([json, at, removed, token]) => [...json].toSpliced(at % (json.length + 1), removed, token).join(''))
  const assembled = fc.array(fc.constantFrom(...tokens), { maxLength: 6 }).map(items => items.join(''))
  fc.assert(
    fc.property(fc.oneof(edited, assembled), text => {
      assert.equal(
        succeeds(() => parseJsonTree(Buffer.from(text))),
        succeeds(() => JSON.parse(text))
      )
    }),
    { numRuns: 10_000 }
  )
  t.pass()
})

t.test('any payload is hidden when stored, restored byte for byte, and null when shredded', async t => {
  const space = fc.constantFrom('', ' ', '\r\n\t')
  const value = fc.oneof(
    fc.json({ stringUnit: 'grapheme' }),
    fc.constantFrom('12345678901234567890123', '1.0E+400', '-0.10', '"\\ud800\\/"', '{ "x":1,"x" : 2}')
  )
  const member = fc.tuple(space, fc.constantFrom('"a"', '"\\u0061"', '"b"', '"é😀"'), space, value, space)
  fc.assert(
    fc.property(fc.array(member), space, (members, end) => {
      const write = (forA: (value: string) => string) => {
        const written = members.map(
          ([s1, name, s2, value, s3]) =>
            `,${s1}${name}:${s2}${JSON.parse(name) === 'a' ? forA(value) : value}${s3}`
        )
        return `${end}{"id":1${written.join('')}}${end}`
      }
      const { text, fields } = find(
        write(value => value),
        '$.id:$.a'
      )
      const { marker, data } = encryptFields(text, fields, () => KEY)
      const masked = data.toString().replace(new RegExp(`"${marker}:${KEY.id}:[\\w-]+"`, 'g'), 'HIDDEN')
      assert.equal(
        masked,
        write(value => (value === 'null' ? value : 'HIDDEN'))
      )

      const encrypted = findEncryptedFields(data, marker)
      const read = replaceFields(data, encrypted, ({ sealed }) => unseal(KEY.bytes, sealed, marker)!)
      assert.deepEqual(read, Buffer.from(write(value => value)))
      assert.equal(
        `${replaceFields(data, encrypted, () => Buffer.from('null'))}`,
        write(() => 'null')
      )
    }),
    { numRuns: 500 }
  )
  t.pass()
})

t.test('a ciphertext opens only with its own key and binding', async t => {
  const plaintext = Buffer.from('"secret"')
  const sealed = seal(KEY.bytes, plaintext, 'one')
  t.not(seal(KEY.bytes, plaintext, 'one'), sealed)
  t.strictSame(unseal(KEY.bytes, sealed, 'one'), plaintext)
  t.equal(unseal(KEY.bytes, sealed, 'other'), undefined)
  t.equal(unseal(randomBytes(32), sealed, 'one'), undefined)
  for (const modified of ['', sealed.slice(0, 30), sealed.slice(0, -4), `AAAA${sealed}`])
    t.equal(unseal(KEY.bytes, modified, 'one'), undefined)
})
