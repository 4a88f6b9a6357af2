import t from 'tap'
import { encryptFields, MARKER_KEY } from '../../../../plugins/add-ons/encryption/ciphertext.js'
import { findFields } from '../../../../plugins/add-ons/encryption/fields.js'
import { parseRules } from '../../../../plugins/add-ons/encryption/rules.js'
import { matchFields } from '../../../../plugins/add-ons/import-export/encryption-check.js'
import { encryptedPaths } from '../../../../plugins/eventstore/encrypted-paths.js'

const TYPE = 'urn:Booked'
const rule = (field: string) => `${TYPE}:aggregate:${field}`

/** Encrypts a field as the plugin does, and returns the paths that an export reports. */
function pathsOf(json: string, field: string, store = (data: Buffer) => data): string[] {
  const event = { payload: { data: Buffer.from(json) }, head: { aggregateIdentifier: 'ada' }, tags: [] }
  const { text, fields } = findFields(event, parseRules([rule(field)]).get(TYPE)!)
  const { marker, data } = encryptFields(text, fields, () => ({ id: 'key', bytes: Buffer.alloc(32) }))
  const payload = { type: TYPE, revision: '', data: store(data) }
  return encryptedPaths({ metaData: new Map([[MARKER_KEY, marker]]), payload })
}

t.test('the reported paths are matched by the rule that has encrypted them', async t => {
  const cases: [json: string, field: string, ...paths: string[]][] = [
    ['{"a":{"b":1},"c":"enc1:"}', '$.a', '$.a'],
    ['{"a":[{"b":1},{"b":2}]}', '$.a[*].b', '$.a[*].b'],
    ['{"a":{"x":1,"y.z":2,"":3}}', '$.a[*]', '$.a.x', '$.a[*]'],
    ['{"a":1,"a":null}', '$.a', '$.a']
  ]
  for (const [json, field, ...paths] of cases) {
    t.strictSame(pathsOf(json, field), paths)
    for (const path of paths) t.ok(matchFields([rule(field)])(TYPE, path), path)
  }
})

t.test('a rule must encrypt the whole value, in the same type', async t => {
  const fields = ['$.ab', '$[*].c', '$.ab.c', '$.a', '$.ab.d', '$.ab.c.d', '$.ab.c[*]']
  t.strictSame(
    fields.filter(field => matchFields([rule(field)])(TYPE, '$.ab.c')),
    fields.slice(0, 3)
  )
  t.notOk(matchFields([rule('$.a')])('Booked', '$.a'))
  t.notOk(matchFields([rule('$.a.x')])(TYPE, '$.a[*]'))
})

t.test('fields that cannot be listed are reported as a path that no rule matches', async t => {
  t.strictSame(
    pathsOf('{"a":1}', '$.a', data => data.reverse()),
    ['$']
  )
  t.strictSame(pathsOf(JSON.stringify({ ['n'.repeat(300_000)]: [1, 2] }), '$[*][*]'), ['$'])
  t.notOk(matchFields([rule('$[*]')])(TYPE, '$'))
})
