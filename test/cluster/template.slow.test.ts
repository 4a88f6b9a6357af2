import t from 'tap'
import { renderClusterTemplate } from '../../plugins/cluster/routes/cluster-routes.js'
import { hashToken, PasswordHasher } from '../../src/access/index.js'
import { type ClusterAdministration, readTemplate } from '../../src/cluster/index.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { createNodes, join, rolesOf, until } from './memory/memory-nodes.js'

const TEMPLATE = `axoniq.axonserver:
  cluster-template:
    first: a
    replicationsGroups:
      - { name: _admin, roles: [{ node: a, role: PRIMARY }], contexts: [{ name: _admin }] }
      - name: shop
        roles:
          - { node: c, role: PASSIVE_BACKUP }
          - { node: b, role: PRIMARY }
        contexts:
          - { name: orders, metaData: { code: 007, idempotency.a.commands: "*Pay,Ship", event.retention-time: 30d }, dcbContext: true }
      - { name: spare, roles: [{ node: a, role: MESSAGING_ONLY }, { node: b, role: SECONDARY }, { node: c, role: PRIMARY }] }
    applications:
      - name: till
        token: a-token-that-is-long-enough
        roles: [{ context: '*', roles: [USE_CONTEXT] }]
    users:
      - { userName: root, password: a-long-password, roles: [{ context: _admin, roles: [ADMIN] }] }
`
const read = (text: string) =>
  readTemplate('t.yml', text, { name: 'a', internalHost: 'a', internalPort: 8224 })

t.test('a template forms its cluster in any join order, and its export forms the same cluster', async t => {
  const form = async (text: string, order: string[]) => {
    const nodes = createNodes(t)
    const a = await nodes.start('a')
    await (a.administration as ClusterAdministration).applyTemplate((await read(text))!.template)
    for (const name of order) await join(await nodes.start(name), a, [])
    await nodes.settled()
    await until('the first node has handed over the context', () => !a.eventStore.has('orders'))
    await t.rejects(renderClusterTemplate(nodes.node('c').administration), /c is not a member of _admin/)
    const { access } = a.cluster.admin.metadata
    const result = {
      access,
      roles: rolesOf(a.administration, 'orders'),
      exported: await renderClusterTemplate(a.administration, access)
    }
    await nodes.remove()
    return result
  }
  const { access, roles, exported } = await form(TEMPLATE, ['c', 'b'])
  t.same(roles, { b: 'PRIMARY', c: 'PASSIVE_BACKUP' })
  t.equal(access.applications[0]!.tokenHash, hashToken('a-token-that-is-long-enough'))
  t.ok(await new PasswordHasher().verify('a-long-password', access.users[0]!.password))
  t.match(
    exported,
    /code: "007".*a.commands: "\*Pay,Ship".*retention-time: 30d.*dcbContext: true.*MESSAGING_ONLY.*SECONDARY.*till.*USE_CONTEXT.*root.*ADMIN/s
  )
  t.notMatch(exported, /token|password/)
  t.equal((await form(exported, ['b', 'c'])).exported, exported)
})

t.test('an error in a template is reported with its line and key', async t => {
  for (const [right, wrong, expected] of [
    ['first: a', 'frist: a', /t.yml, line 3, .*\.frist: unknown key; expected one of/],
    ['first: a', 'first:', /line 3, .*first: a value is required/],
    ['first: a', 'first: a: b', /line 3: /],
    ['first: a', 'first: a:b:c d', /line 3, .*first: expected host or host:port/],
    ['first: a', 'first: [a]', /line 3, .*first: expected a single value/],
    ['first: a', 'first: *a', /line 3, .*first: the alias does not refer to an anchor/],
    ['[{ name: _admin }]', '[_admin]', /line 5, .*expected a mapping/],
    ['[{ name: _admin }]', '[{ name: other }]', /line 5, .*cannot contain other contexts/],
    ['a, role: PRIMARY', 'a, role: MESSAGING_ONLY', /line 5, .*cannot have MESSAGING_ONLY members/],
    ['node: c', 'node: b', /line 9, .*node: b is listed twice/],
    ['dcbContext: true', 'dcbContext: maybe', /line 11, .*expected true or false/],
    ['node: a', 'node: z', /line 3, .*must be a PRIMARY of _admin/],
    ['name: shop', 'name: _admin', /line 6, .*name: _admin is listed twice/],
    ['b, role: PRIMARY', 'b, role: ACTIVE_BACKUP', /line 7, .*needs at least one PRIMARY/],
    ['PASSIVE_BACKUP', 'BOSS', /line 8, .*\[1\]\.roles\[0\]\.role: .*Unknown role BOSS/],
    ['30d', 'soon', /line 11, .*event.retention-time must be a duration/],
    ['30d', '90, event.retention-deletes-last-copy: true', /line 11, .*must be a duration with a unit/],
    ['30d', '30d, consistency.a.queries: Find', /line 11, .*exactly one of consistency.a.processor/],
    ['name: orders', 'name: ../x', /line 11, .*is not a valid name/],
    ['-that-is-long-enough', '', /line 15, .*token: .*at least 16/],
    ['a-token-that-is-long-enough', `\${TOKEN_OF_THE_TILL}`, /line 15, .*token: placeholders are not/],
    ['a-long-password', 'short', /line 18, .*password: .*at least 12 characters/],
    ['a-long-password', `"\${PASSWORD}"`, /line 18, .*password: placeholders are not/],
    ['[USE_CONTEXT]', 'USE_CONTEXT', /line 16, .*expected a list/],
    [
      'context: _admin',
      'context: nowhere',
      /line 18, .*users\[0\]: .*context nowhere: the context does not exist/
    ]
  ] as const)
    await t.rejects(read(TEMPLATE.replace(right, wrong)), expected)
})

t.test('a server applies the template in its directory', async t => {
  const directory = testDirectory(t, { 'cluster-template.yml': TEMPLATE })
  const server = await ServerProcess.start({
    directory,
    standalone: false,
    properties: { 'axoniq.axonserver.name': 'a' }
  })
  t.teardown(() => server.stop('SIGKILL'))
  await server.waitFor(/shop: context orders created/, 30_000)
  t.match(await (await fetch(`${server.url}/v1/cluster/download-template`)).text(), /userName: root/)
})
