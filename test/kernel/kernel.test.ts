import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { KERNEL_ERRORS, KernelInfo, Logger, provide, token } from '../../src/kernel/index.js'
import { Kernel } from '../../src/kernel/kernel.js'
import { Settings } from '../../src/plugin-api.js'
import { fakeService, TestKernel } from '../../src/testing.js'
import { repository } from '../support/repository.js'
import { quiet, recorded } from './support/plugins.js'

const Engine = token<string>('test/Engine@1')

t.test('the kernel provides settings, logger, clock and information about the running server', async t => {
  const seen: string[] = []
  let info: KernelInfo | undefined
  const plugin = recorded('curious', [], {
    inject: { running: KernelInfo, settings: Settings, log: Logger },
    config: [{ name: 'curious.size', type: 'dataSize', default: '2KB', doc: 'A size.' }],
    start({ running, settings, log }) {
      info = running
      seen.push(info.phase, String(settings.number('curious.size')))
      log.info({ size: 1 }, 'started')
    },
    stop: () => void seen.push(info!.phase)
  })
  const kernel = await TestKernel.start({ plugins: [plugin], properties: { 'curious.size': '3KB' } })
  t.equal(info?.phase, 'ready')
  t.equal(kernel.resolve(Settings), kernel.settings)
  t.match(info, {
    product: 'Myelin',
    version: /^\d+\.\d+\.\d+/,
    plugins: [{ name: 'curious', version: '1.0.0', origin: 'given' }]
  })
  t.ok(info!.startedAtMs <= Date.now() && info!.startedAtMs > Date.now() - 3_600_000)
  t.match(kernel.log.at(-1), { logger: 'io.axoniq.axonserver.plugin.curious', message: 'started', size: 1 })
  await kernel.stop()
  t.same(seen, ['starting', '3072', 'stopping'])
})

t.test('each start logs which plugins are loaded', async t => {
  const kernel = await TestKernel.start({ plugins: ['tls', recorded('own', [])] })
  t.match(kernel.log, [
    { level: 'INFO', message: 'loaded built-in plugins', plugins: 'tls' },
    { level: 'INFO', message: 'loaded plugin', plugin: 'own', version: '1.0.0', origin: 'given' }
  ])
  await kernel.stop()
})

t.test('an unknown property causes a warning with a suggestion, or an error in strict mode', async t => {
  const properties = { 'myelin.plugin-pth': 'x' }
  const kernel = await TestKernel.start({ plugins: [], properties })
  t.match(kernel.log, [{ level: 'WARN', message: /myelin.plugin-pth .*Did you mean myelin.plugin-path\?/ }])
  await kernel.stop()
  await t.rejects(
    TestKernel.start({ plugins: [], properties: { ...properties, 'myelin.config.strict': true } }),
    {
      code: 'KERNEL_CONFIGURATION',
      message: /myelin.plugin-pth/
    }
  )
})

t.test('strict mode accepts properties that a plugin declares', async t => {
  const plugin = recorded('own', [], {
    config: [{ name: 'myelin.own.file', type: 'string', default: null, doc: 'x' }]
  })
  const properties = { 'myelin.own.file': 'x', 'myelin.config.strict': true }
  const kernel = await TestKernel.start({ plugins: [plugin], properties })
  t.equal(kernel.settings.string('myelin.own.file'), 'x')
  await kernel.stop()
})

t.test("an invalid value prevents startup with an explanation, even for a plugin's property", async t => {
  await t.rejects(TestKernel.start({ plugins: [], properties: { 'axoniq.axonserver.port': 'many' } }), {
    code: 'KERNEL_CONFIGURATION',
    message: /axoniq.axonserver.port.*many/s
  })
  const plugin = recorded('own', [], { config: [{ name: 'own.size', type: 'int', default: 1, doc: 'x' }] })
  await t.rejects(TestKernel.start({ plugins: [plugin], properties: { 'own.size': 'many' } }), {
    code: 'KERNEL_CONFIGURATION',
    message: /own.size/
  })
})

t.test('a replaced plugin is not started, and this is logged', async t => {
  const events: string[] = []
  const provider = (name: string) => recorded(name, events, { services: [provide(Engine, {}, () => name)] })
  const plugins = [provider('old'), provider('new')]
  const kernel = await TestKernel.start({ plugins, properties: { 'myelin.services.Engine': 'new' } })
  t.equal(kernel.resolve(Engine), 'new')
  t.match(kernel.log, [{ message: 'skipping plugin because another plugin replaces it', plugin: 'old' }])
  await kernel.stop()
  t.same(events, ['start new', 'stop new'])
})

t.test('if another plugin replaces one service of a plugin, its other services stay in use', async t => {
  const Wheel = token<string>('test/Wheel@1')
  const both = recorded('both', [], {
    services: [provide(Engine, {}, () => 'both'), provide(Wheel, {}, () => 'both')]
  })
  const rival = recorded('rival', [], { services: [provide(Engine, {}, () => 'rival')] })
  const user = recorded('user', [], { inject: { Engine, Wheel } })
  const kernel = await TestKernel.start({
    plugins: [both, rival, user],
    properties: { 'myelin.services.Engine': 'rival' }
  })
  t.equal(kernel.resolve(Engine), 'rival')
  t.equal(kernel.resolve(Wheel), 'both')
  await kernel.stop()
})

t.test('services that the caller passes to the kernel satisfy the requirements of plugins', async t => {
  const kernel = await TestKernel.start({
    plugins: [recorded('user', [], { inject: Engine })],
    services: [fakeService(Engine, 'given')]
  })
  t.equal(kernel.resolve(Engine), 'given')
  await kernel.stop()
})

t.test('startup timings can be rendered as a tree of plugins', async t => {
  const kernel = await Kernel.start({ ...quiet, plugins: [recorded('a', []), recorded('b', [])] })
  const names = kernel.explain().map(line => line.replace(/ +[\d.]+ ms$/, ''))
  t.same(names, [
    `Myelin ${kernel.info.version}`,
    '├─ configuration',
    '├─ load',
    '│  ├─ a',
    '│  └─ b',
    '└─ start',
    '   ├─ a',
    '   └─ b'
  ])
  await kernel.stop()
})

t.test('every error code is documented', async t => {
  const page = readFileSync(join(repository, 'docs', 'plugins.md'), 'utf8')
  for (const [code, { title }] of Object.entries(KERNEL_ERRORS))
    t.ok(page.includes(`| \`${code}\` | ${title} |`), code)
})
