import t from 'tap'
import { payloadKey } from '../../../src/messaging/command/payload-key.js'

const keyOf = (json: string, path: string) => payloadKey(json, path.split('.').slice(1))

t.test('the key is the string or number at the path', async t => {
  const cases = [
    ['{"amount":10,"reference":"r-1"}', '$.reference', 'r-1'],
    [' { "a" : { "id" : "inner" } , "b" : ["id", {"id": 1}], "c": "id", "id" : "\\u00e9" } ', '$.id', 'é'],
    ['{"order":{"note":"}","id":7}}', '$.order.id', '7'],
    ['{"id":-9007199254740993}', '$.id', '-9007199254740993'],
    ['"r-1"', '$', 'r-1'],
    ['["com.acme.Pay",{"id":["java.util.UUID","1-2"]}]', '$.id', '1-2'],
    ['{"@class":"com.acme.Pay","id":"r-1"}', '$.id', 'r-1'],
    [`{"scan":"${'x'.repeat(1_000_000)}","id":"r-1"}`, '$.id', 'r-1']
  ] as const
  for (const [json, path, key] of cases) t.equal(keyOf(json, path), key, json.slice(0, 80))
})

t.test('anything else is no key', async t => {
  const payloads = [
    ...['null', 'true', '{"value":1}', '["a","b"]', '[]'].map(value => `{"id":${value}}`),
    '{"other":{"id":1}} {"id":1}',
    '{"id":"cut off',
    '{"id"',
    '<Pay><id>1</id></Pay>',
    '',
    `{"deep":${'['.repeat(50_000)}${']'.repeat(50_000)},"id":1}`
  ]
  for (const json of payloads) t.equal(keyOf(json, '$.id'), undefined, json.slice(0, 80))
})
