import t from 'tap'
import { encryptionHooks } from '../../../../plugins/add-ons/encryption/hooks.js'
import { Replacements } from '../../../../plugins/add-ons/encryption/replacements.js'
import { parseRules } from '../../../../plugins/add-ons/encryption/rules.js'

const RULES = parseRules(['T:$.id:$.a', 'T:$.id:$.b[*].ü', 'T:$.id:$.c', 'urn:U:$.id:$.a'])

t.test('invalid replacements are explained', async t => {
  for (const property of ['null', '[]', '{"T:$.a": unknown}'])
    t.throws(() => new Replacements(property, RULES), /must be a JSON object/, property)
  for (const name of ['T', 'T:$.typo', 'Typo:$.a', 'T:$.id:$.a'])
    t.throws(() => new Replacements(`{"${name}": 1}`, RULES), /TYPE:FIELD of an item in fields/, name)
  t.throws(() => new Replacements('{"T:$.a": 1, "T:$.a": 2}', RULES), /occurs twice/)
})

t.test('each encrypted field gets its own replacement, as it was written', async t => {
  const property = '{"T:$.a": 12345678901234567890.0, "T:$.b[*].ü": [ ], "urn:U:$.a": true}'
  const data = Buffer.from('{"ä":"m","c":"m:1","b":[{"a":"m:2"},{"ü":"m:3"}],"a":"m:4"}')
  for (const rules of [RULES, new Map()])
    t.strictSame(
      new Replacements(property, rules).select('T', data, 'm').map(json => json?.toString()),
      [undefined, undefined, '[ ]', '12345678901234567890.0']
    )
})

t.test('readers do not get a flag that was stored while the plugin was not active', async t => {
  const metaData = new Map([['myelin.shredded', 'true']])
  const event = { metaData, setMetaData: (key: string) => metaData.delete(key) }
  encryptionHooks({} as never).read!([event as never], {} as never)
  t.equal(metaData.size, 0)
})
