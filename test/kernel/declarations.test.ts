import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { checkServerConfiguration } from '../../src/kernel/check-server.js'
import { checkManifest } from '../../src/kernel/loader/manifest-check.js'
import {
  contribute,
  definePlugin,
  gauge,
  HealthCheck,
  healthOf,
  MetricsSource,
  type Plugin,
  Settings
} from '../../src/plugin-api.js'
import { startServer } from '../../src/testing.js'
import { loadConfiguration } from '../support/declarations.js'
import { repository, repositoryFiles } from '../support/repository.js'
import { testDirectory } from '../support/test-directory.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'

const problem = (kind: string, title: string) =>
  ({ kind, severity: 'degraded', title, meaning: 'Nothing is audited', remedy: 'Free up space' }) as const

const audit = definePlugin({
  name: 'audit',
  version: '1.0.0',
  kernel: '*',
  config: [
    { name: 'acme.level', type: 'choice', choices: ['all', 'writes'], default: 'all', doc: 'What to audit.' },
    { name: 'acme.files.<context>', type: 'string', doc: 'The file of a context.' },
    {
      name: 'acme.buffer',
      type: 'dataSize',
      default: '64MB',
      min: 1024,
      memoryBytesPerUnit: 2,
      doc: 'Its size.'
    },
    { name: 'acme.ldap-url', type: 'string', protects: 'logins', doc: 'Where users log in.' }
  ],
  findings: {
    auditFileFull: { meaning: 'The audit file is full.', remedy: 'Free up space.' },
    noMajority: { meaning: 'Only the cluster may report this.', remedy: 'None.' }
  },
  services: [
    contribute(HealthCheck, Settings, settings => ({
      name: 'audit',
      check: () =>
        healthOf([
          problem('auditFileFull', `${settings.map('acme.files').get('orders')} is full`),
          problem('certificateExpired', 'A kind of release 0.5'),
          problem('undeclared', 'Undeclared'),
          problem('noMajority', 'Reserved')
        ])
    }))
  ]
})

t.test('a third-party plugin declares properties and findings as an add-on does', async t => {
  const server = await testServer(t, { plugins: [audit], properties: { 'acme.files.orders': 'orders.log' } })
  let findings: { kind: string; title: string }[] = []
  await until('the findings are reported', async () => {
    const report = await (await fetch(`${server.url}/v1/public/health-report`)).json()
    findings = (report as { findings: typeof findings }).findings
    return findings.length >= 4
  })
  t.same(findings.map(({ kind, title }) => `${kind}: ${title.split(' on ')[0]}`).sort(), [
    'auditFileFull: orders.log is full',
    'componentUnhealthy: Reserved',
    'componentUnhealthy: Undeclared',
    'credentialExpiring: A kind of release 0.5'
  ])
})

t.test('its properties are bounded, fail closed, and fit the memory limit', async t => {
  const load = (argv: string[], memoryLimitBytes = 2 ** 40) =>
    loadConfiguration({ argv, env: {}, cwd: '/nowhere', declarations: audit.config!, memoryLimitBytes })
  t.throws(() => load(['--acme.level=some']), /acme\.level.*all, writes/s)
  t.throws(() => load(['--acme.buffer=1']), /acme\.buffer/)
  t.throws(() => load(['--acme.ldap-url=ldap://directory']), /access control is disabled/)
  t.equal(load([]).memory?.lowered.has('acme.buffer'), false)
  t.equal(load([], 2 ** 30).memory?.lowered.has('acme.buffer'), true)
})

t.test('myelin config check reports an invalid value of its properties', async t => {
  const manifest = { name: 'audit', version: '1.0.0', kernel: '*', config: audit.config }
  const cwd = testDirectory(t, { 'audit.mjs': `export default ${JSON.stringify(manifest)}` })
  const argv = ['--myelin.plugins=+./audit.mjs', '--acme.level=some']
  t.match(await checkServerConfiguration({ argv, env: {}, cwd }), {
    exitCode: 1,
    text: /Errors:\n.*acme\.level.*all, writes/
  })
})

t.test('a malformed metric or problem of a plugin affects no other', async t => {
  const services = [
    contribute(MetricsSource, {}, () => ({
      measurements: () => [gauge('acme.level', 5 as never, undefined!)]
    })),
    contribute(HealthCheck, {}, () => ({
      name: 'audit',
      check: () => healthOf([{ kind: 'auditFileFull' } as never])
    }))
  ]
  const { url, log } = await testServer(t, { plugins: [{ ...audit, services }] })
  const metrics = await (await fetch(`${url}/actuator/prometheus`)).text()
  t.match(metrics, /^myelin_/m)
  t.notMatch(metrics, /acme_level/)
  t.match(JSON.stringify(log), /The metric acme\.level needs a name, a description and a number/)
  const report = async () => (await fetch(`${url}/v1/public/health-report`)).text()
  await until('the finding is reported', async () => (await report()).includes('auditFileFull'))
  t.match(await report(), /The health component audit has a problem/)
})

t.test('it cannot take a property of an add-on, even of one that is not loaded', async t => {
  const config = [{ name: 'myelin.oidc.issuer', type: 'string', doc: 'Mine.' }] as const
  await t.rejects(startServer({ plugins: [{ ...audit, config }] }), /myelin\.oidc\.issuer.*oidc/s)
})

t.test('a malformed declaration is refused', async t => {
  const check = (changes: object) => () =>
    checkManifest({ ...audit, ...changes } as Plugin, { specifier: 'audit', file: 'index.js' })
  t.throws(check({ findings: { 'audit full': { meaning: 'a', remedy: 'b' } } }), /must be a name such as/)
  t.throws(check({ findings: { auditFull: { meaning: 'a' } } }), /auditFull: remedy must be/)
  t.throws(check({ config: [{ name: 'acme.level', type: 'choice', doc: '' }] }), /choices must be/)
  t.throws(check({ config: [{ name: 'acme.size', type: 'int', min: '1', doc: '' }] }), /min must be a number/)
  t.throws(check({ config: [{ name: 'acme.a', type: 'string', choices: ['a'], doc: '' }] }), /for no other/)
  t.throws(
    check({ config: [{ name: 'acme.size', type: 'int', default: 10, max: 9, doc: '' }] }),
    /acme\.size: default must be an integer, 9 or less/
  )
})

t.test('the code of the core names no add-on, apart from the exceptions in ADR 72', async t => {
  const files = repositoryFiles()
  const addOns = files.flatMap(file => /^plugins\/add-ons\/([^/]+)\/index\.ts$/.exec(file)?.[1] ?? [])
  // These words also have other meanings.
  const names = addOns.filter(name => !['backup', 'erase', 'search'].includes(name))
  const mention = new RegExp(`'\\+?(${names.join('|')})'|'myelin\\.(${addOns.join('|')})\\.`)
  const code = files.filter(file => /^(src|plugins|scripts)\/(?!add-ons\/).*\.(ts|mjs)$/.test(file))
  t.same(
    code.filter(file => mention.test(readFileSync(join(repository, file), 'utf8'))),
    [
      'plugins/eventstore/export-service.ts',
      'plugins/eventstore/schedules/schedules-service.ts',
      // An example of a plugin's name.
      'src/api/plugins.ts',
      'src/demo.ts'
    ]
  )
})
