import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { definePlugin } from '../../src/plugin-api.js'
import { allSettled } from '../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'
import { label, labelOfNext } from './fixtures.js'

const SECRET = 'correct-horse-battery'

t.test('a change that cannot work is refused, and changes nothing', async t => {
  const server = await testServer(t, {
    plugins: [label],
    properties: { 'myelin.interceptor.timeout': '200ms' }
  })
  await server.activate('label', { text: 'one' })
  const refusals: [RegExp, ...string[]][] = [
    [/2701.*count/, '-prop', 'count=many'],
    [/2701.*colour/, '-prop', 'colour=red'],
    [/2701.*text must be valid/, '-prop', 'text=invalid'],
    [/2701.*text is required/, '-prop', 'text='],
    [/2701.*did not start within 200 ms/, '-prop', 'text=hang'],
    [/2701.*secret absent cannot be read/, '-prop', 'key=secret:absent'],
    [/2701.*key is sensitive/, '-prop', 'key=secret:../security/.token'],
    [/2700.*1\.2\.0 is loaded instead of 2/, '-prop', 'text=two', '-v', '2'],
    [/1302/, '-prop', 'text=two', '-c', 'absent']
  ]
  for (const [message, ...args] of refusals)
    await t.rejects(server.run('configure-plugin', '-p', 'label', ...args), { message })
  await t.rejects(server.activate('absent'), { message: /2700/ })
  await t.rejects(server.run('pause-plugin', '-p', 'absent'), { message: /2700/ })
  t.equal(await labelOfNext(server), 'one')
})

t.test('a secret reaches no file, log or response', async t => {
  const properties = { 'logging.level.root': 'DEBUG' }
  const server = await testServer(t, { plugins: [label], secrets: { key: `${SECRET}\n` }, properties })
  const seen: unknown[] = []
  const attempt = (work: Promise<unknown>) =>
    work.then(
      result => seen.push(result),
      error => seen.push(error.message)
    )
  await attempt(server.activate('label', { text: 'one', key: SECRET }))
  await server.activate('label', { text: 'one', key: 'secret:key' })
  for (const text of ['crash', 'leak', 'refuse']) {
    await attempt(server.activate('label', { text }))
    await attempt(labelOfNext(server))
  }
  for (const path of [
    '/v1/plugins',
    '/v1/plugins/configuration?name=label',
    '/actuator/health',
    '/v1/cluster/download-template'
  ])
    await attempt(fetch(server.url + path).then(response => response.text()))
  await server.run('pause-plugin', '-p', 'label')
  t.match(seen.join('\n'), /cannot use \*{6}.*bad key \*{6}.*secret:key/s)
  rmSync(join(server.directory, 'secrets'), { recursive: true })
  const files = readdirSync(server.directory, { recursive: true, withFileTypes: true }).filter(entry =>
    entry.isFile()
  )
  const stored = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1')).join()
  t.ok(stored.includes('secret:key'))
  for (const text of [stored, JSON.stringify([seen, server.log])]) t.notOk(text.includes(SECRET))
})

t.test('a preserved context keeps its plugins, and a new context with the same name has none', async t => {
  const server = await testServer(t, { plugins: [label] })
  const create = async () => {
    await until('the name is free', () =>
      server.run('register-context', '-c', 'orders', '-g', 'default').then(
        () => true,
        () => false
      )
    )
    await allSettled(server.url)
  }
  await create()
  await server.activate('label', { text: 'kept' }, 'orders')
  await labelOfNext(server, 'orders')
  await server.run('delete-context', '-c', 'orders', '--preserve-event-store')
  await create()
  t.equal(await labelOfNext(server, 'orders'), 'kept')
  await until('the plugin is listed', async () => /orders +Active/.test(await server.run('plugins')))
  await server.run('delete-context', '-c', 'orders', '--yes')
  await create()
  t.equal(await labelOfNext(server, 'orders'), undefined)
})

t.test('a purged context keeps its plugins', async t => {
  const properties = { 'axoniq.axonserver.devmode.enabled': true }
  const server = await testServer(t, { plugins: [label], properties })
  await server.activate('label', { text: 'kept' })
  t.ok((await fetch(`${server.url}/v1/devmode/purge-events`, { method: 'DELETE' })).ok)
  await allSettled(server.url)
  t.equal(await labelOfNext(server), 'kept')
})

t.test('a plugin whose functions misbehave cannot end the process', async t => {
  const manifest = { version: '1.0.0', kernel: '*' }
  const plugins = [
    definePlugin({
      ...manifest,
      name: 'late',
      perContext: { validate: () => Promise.reject(new Error('late')), lead: async () => {} }
    }),
    definePlugin({
      ...manifest,
      name: 'odd',
      perContext: { lead: () => Promise.reject(Object.create(null)) }
    })
  ]
  const server = await testServer(t, { plugins })
  await t.rejects(server.activate('late'), { message: /2701.*validate must not be async/ })
  await server.activate('odd')
  await until('the plugin is named', async () => /odd is not working/.test(await server.run('plugins')))
})

t.test(
  'changing another plugin right after a context is restored or recreated keeps the plugins of its store',
  async t => {
    const idle = definePlugin({
      name: 'idle',
      version: '1.0.0',
      kernel: '*',
      perContext: { lead: async () => {} }
    })
    const server = await testServer(t, { plugins: [label, idle] })
    const post = (path: string, body: object) =>
      fetch(server.url + path, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body)
      })
    const createAndChange = async (context: string) => {
      await until('the name is free', async () => (await post('/v1/context', { context })).ok)
      const listed = await (await fetch(`${server.url}/v1/plugins`)).text()
      await until(
        'the change is accepted',
        async () => (await post('/v1/plugins/configuration', { name: 'idle', context, properties: {} })).ok
      )
      t.equal(await labelOfNext(server, context), 'kept')
      return listed
    }
    await server.activate('label', { text: 'kept' })
    await labelOfNext(server)
    t.match(await runInProcess(['backup', 'create', 'second', '-S', server.url]), { exitCode: 0 })
    const restore = [
      'backup',
      'restore',
      join(server.directory, 'second'),
      '--context',
      'default',
      '--into',
      'copy',
      '--into-cluster'
    ]
    t.match(await runMyelin(restore, server.directory), { exitCode: 0 })
    t.match(
      await createAndChange('copy'),
      '"context":"copy","active":true',
      'a restored context has its plugins from the start'
    )
    await server.run('delete-context', '-c', 'copy', '--preserve-event-store')
    t.match(
      await createAndChange('copy'),
      '"context":"copy","active":true',
      'a preserved context has its plugins from the start'
    )
  }
)
