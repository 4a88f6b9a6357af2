import t from 'tap'
import { type AccessState, parseGrants } from '../../../src/access/index.js'
import { describeRestore } from '../../../src/cli/commands/admin/confirm-restore.js'
import { takeInventory } from '../../../src/cluster/metadata/restore-inventory.js'

const accessOf = (...users: (readonly [name: string, ...roles: string[]])[]): AccessState => ({
  applications: [],
  users: users.map(([name, ...roles]) => ({ name, grants: parseGrants(roles) }))
})
const pluginsWith = (...values: string[]) => ({
  revision: 1,
  records: values.map(url => ({
    name: 'p',
    version: '1',
    isActive: true,
    intercepts: false,
    config: { url }
  }))
})
const urlsIn = (value: string) =>
  takeInventory(undefined, [['x', pluginsWith(value)]]).urls.map(({ url }) => url)

t.test('finds every form of URL, and shows no credentials', async t => {
  const cases = {
    'https://ada:hunter2@one.test:8443/hook?token=hunter2#hunter2': ['https://one.test:8443/hook'],
    '\u00a0http:one.test': ['http://one.test/'],
    ' HT\tTP:\\\\one.test\\hook': ['http://one.test/hook'],
    'https://one.test@two.test/': ['https://two.test/'],
    'https://\u0430pple.test/': ['https://xn--pple-43d.test/'],
    'jdbc:postgresql://one.test/db;password=hunter2': ['postgresql://one.test/db'],
    'https://one.test/a, https://ada:hunter2@two.test/b': ['https://one.test/a', 'https://two.test/b'],
    'secret:hook': [],
    'Joined:aggregate:$.email': []
  }
  for (const [value, expected] of Object.entries(cases))
    t.same(urlsIn(value), expected, JSON.stringify(value))
})

t.test('lists the accounts with an administrative role, and counts the others', async t => {
  const access = accessOf(['shop', 'USE_CONTEXT@x'], ['job', 'BACKUP@_admin', 'READ@x'], ['root', 'ADMIN'])
  t.same(takeInventory(access, []), {
    administrators: [
      { kind: 'user', name: 'root', roles: ['ADMIN@*'] },
      { kind: 'user', name: 'job', roles: ['BACKUP@_admin'] }
    ],
    otherAccounts: 1,
    urls: [],
    omitted: 0
  })
})

t.test('a flood of hostile entries is bounded, forges no line and hides no ADMIN', async t => {
  const many = Array.from({ length: 1000 }, (_, i) => i)
  const name = `\n\x1b[2J\u202e${'x'.repeat(10_000)}`
  const access = accessOf(...many.map(i => [name + i, `ERASE@${name}`] as const), [
    'last',
    ...many.map(i => `ADMIN@c${i}`),
    'ADMIN@_admin'
  ])
  const plugins = pluginsWith(...many.map(i => `https://h${i}.test/${'x'.repeat(10_000)}`))
  const lines = describeRestore({ takenAtMs: 0, ...takeInventory(access, [[name, plugins]]) })
  t.match(lines[1], /"last": ADMIN@_admin, .* and 996 more$/)
  t.match(lines.at(-2), /INCOMPLETE: it omits 1601 entries/)
  t.ok(lines.length < 410 && lines.every(line => /^[ -~]{1,600}$/.test(line)))
})
