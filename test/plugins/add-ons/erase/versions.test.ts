import t from 'tap'
import { parseField } from '../../../../plugins/add-ons/erase/fields.js'
import { Versions } from '../../../../plugins/add-ons/erase/versions.js'

type Events = Record<string, object>

/** Returns the versions with a gap, and the unknown fields. The events are given by `TYPE@VERSION`, which `#` and a number may follow. */
function missing(paths: string, selected: Events, others: Events = {}): string[] {
  const versions = new Versions(paths.split(' ').map(parseField))
  const payloadsOf = (events: Events) =>
    Object.entries(events).map(([name, data]) => {
      const [type = '', revision = ''] = name.split(/[@#]/)
      return { type, revision, data: Buffer.from(JSON.stringify(data)) }
    })
  for (const payload of payloadsOf(selected)) versions.addSelected(payload, [])
  for (const payload of payloadsOf(others)) versions.addOther(payload)
  const gaps = versions.gaps.map(({ version, suspects }) => [version.name, ...suspects].join(' '))
  return [...gaps, ...versions.unknownFields.map(({ text }) => text)]
}

const MAIL = 'ada@example.com'
const OLD = { 'Changed@1': { name: 'Ada', mail: MAIL } }
const NEW = { 'Changed@2': { name: 'Ada', email: MAIL, source: 'web' } }

t.test('a version that lacks a field is reported, with the place where the data may be', async t => {
  t.same(missing('$.email', { ...OLD, ...NEW }), ['Changed@1 $.mail'])
  t.same(missing('$.name $.email', { ...OLD, ...NEW }), ['Changed@1 $.mail'], 'although it has another field')
  t.same(
    missing('$.email', { ...OLD, 'Joined@': { email: MAIL } }, NEW),
    ['Changed@1 $.mail'],
    'by comparison with others'
  )
  t.same(missing('$.name $.email', OLD), ['$.email'], 'without any other version')
  t.same(missing('Chnaged:$.mail $.name', OLD), ['Chnaged:$.mail'])
  t.same(
    missing('$.phone $.email', { 'A@1': { mail: MAIL, phone: 'x' }, 'A@2': { email: MAIL } }),
    ['A@1 $.mail'],
    'a dropped field does not pass for the former name'
  )
})

t.test('nothing else passes for the field', async t => {
  const [gap, current] = [['A@1 $.fullName'], { 'A@2': { name: 'Bob', shop: { name: 'x' } } }]
  const old = (data: object) => ({ 'A@1': { fullName: 'Ada', ...data } })
  t.same(missing('$.name $.phone', old({ phone: '555-0100' }), current), gap, 'a dropped field')
  t.same(missing('$..name', old({ shop: { name: 'x' } }), current), gap, 'another match of the path')
  t.same(missing('$.name', old({ name: null }), current), gap, 'a null')
  t.same(missing('$.shop.name', old({ shop: '' }), current), gap, 'an empty parent')
  t.same(missing('$.email', { 'A@#1': { mail: MAIL }, 'A@#2': { email: MAIL } }), ['A@ $.mail'], 'an alias')
  t.same(
    missing('$.name', { 'old.A@': { fullName: 'Ada' } }, { 'acme.A@': { name: 'Bob' } }),
    ['old.A@ $.fullName'],
    'a class that has moved'
  )
})

t.test('the former name of one field does not pass for that of another', async t => {
  const gapsOf = (paths: string, old: object, current: object) =>
    missing(paths, { 'A@1': old }, { 'A@2': current })
  const [dob, contact] = [[1991, 5, 17], { email: MAIL }]
  t.same(gapsOf('$.mail $.email $.born', { mail: MAIL, dob }, { email: MAIL, born: dob }), ['A@1 $.dob'])
  t.same(gapsOf('$.mail $.email $.phone', { mail: MAIL, tel: 5 }, { email: MAIL, phone: 5 }), ['A@1 $.tel'])
  for (const current of [contact, 'by mail'])
    t.same(
      gapsOf('$.full $.name $.contact', { full: 'Ada', mail: MAIL }, { name: 'Bob', contact: current }),
      ['A@1 $.mail']
    )
  t.same(gapsOf('$.mail $.email $.dob $.born', { mail: MAIL, dob, n: 1 }, { email: MAIL, born: dob }), [])
  t.same(missing('$.to', { 'A@#1': { at: { city: 'x' } }, 'A@#2': { to: { city: 'x' } } }), ['A@ $.at.city'])
})

t.test('an erasure that names the fields of all versions has no gap', async t => {
  t.same(missing('$.mail $.email', { ...OLD, ...NEW }), [])
  t.same(missing('$.mail $.email', NEW, OLD), [], 'even if the person has only one of them')
  const split = { 'A@1': { name: 'Ada L' }, 'A@2': { given: 'Ada', family: 'L' } }
  t.same(missing('$.name $.given $.family', split), [])
  t.same(missing('$.name $.given', split), ['A@2 $.family'])
  t.same(missing('$.mail $.email', { 'A@1': { mail: MAIL, fax: 'x' }, 'A@2': { email: MAIL } }), [])
})

t.test('types without the field, and optional values, are no gap', async t => {
  t.same(missing('$.email', { ...NEW, 'Paid@1': { cents: 1 }, 'Paid@2': { euros: '1' } }), [])
  t.same(missing('$.email $.phone', NEW, { 'Called@1': { phone: 'x' } }), [])
  t.same(missing('$.email', { ...NEW, 'Changed@1': { email: null } }), [])
  t.same(missing('$.email', { ...NEW, 'Changed@1': {} }, { 'Changed@1': { email: MAIL } }), [])
  t.same(missing('$.email', { 'A@1#1': { note: 'x' }, 'A@1#2': { email: MAIL } }), [])
  t.same(missing('$.name', { 'A@1#1': { name: null, note: 'x' }, 'A@1#2': { name: 'x', note: null } }), [])
  t.same(missing('$.l[*].name', { 'A@1': { l: [] }, 'A@2': { l: [{ name: 'x' }] } }), [])
})

t.test("what is learned from other people's events is bounded", async t => {
  const many = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`T@${i}`, {}]))
  t.same(missing('$.mail $.email', NEW, { ...many, ...OLD }), ['$.mail'])
  const wide = Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`f${i}`, 'x']))
  t.equal(missing('$.email', { ...NEW, 'Changed@1': wide })[0]!.split(' ').length, 1 + 200)
})
