import t from 'tap'
import { EMAIL, FIELDS, joined, start } from '../plugins/add-ons/encryption/server-fixture.js'
import { allSettled } from '../support/cluster-processes.js'
import { filesWith } from '../support/files-with.js'
import { until } from '../support/until.js'
import { label, labelOfNext } from './fixtures.js'

const server = await start(t, { plugins: ['encryption', label] })
const run = (line: string) => server.run(...line.split(' '))
const status = () => run('status').catch(String)
const warns = () =>
  until('the status warns', async () => /encryption is not active in context default/.test(await status()))
const isOk = () => until('the status is OK', async () => /^OK/.test(await status()))
await run('register-context -c other -g default')
await allSettled(server.url)

t.test('a change to several contexts needs --all, and each change names its contexts', async t => {
  const labels = async () => [await labelOfNext(server), await labelOfNext(server, 'other')]
  await server.activate('label', { text: 'one' }, 'other')
  t.equal(await run('configure-plugin -p label -prop text=two'), 'Plugin label was configured in other.\n')
  await server.activate('label', { text: 'one' })
  for (const command of [
    'configure-plugin -prop text=x',
    'activate-plugin',
    'pause-plugin',
    'unregister-plugin',
    'delete-plugin'
  ])
    await t.rejects(run(`${command} -p label`), /would affect the contexts default and other/, command)
  t.same(await labels(), ['one', 'two'])
  t.match(await run('configure-plugin -p label --all -prop text=x'), 'was configured in default, other.')
  t.same(await labels(), ['x', 'x'])
  t.match(JSON.parse(await run('delete-plugin -p label --all -o json')), {
    contexts: ['default', 'other'],
    warnings: [/protects less in context default/, /protects less in context other/]
  })
  t.same(await labels(), [undefined, undefined])
})

t.test('a plugin without keys is paused without force, and the status stays OK', async t => {
  t.match(await run('pause-plugin -p encryption -o json'), 'stored and served without it')
  t.match(await status(), /^OK/)
  await run('activate-plugin -p encryption')
})

t.test('once there are keys, nothing lowers the protection without force', async t => {
  await server.events.append([joined('7')])
  for (const [command, loss] of [
    ['pause-plugin', 'stored and served without it'],
    ['unregister-plugin', 'stored and served without it'],
    ['delete-plugin --all --forget', 'stored and served without it'],
    ['configure-plugin -prop fields=', `stored in clear: ${FIELDS.join(', ')}`],
    [`configure-plugin -prop fields=${FIELDS.slice(1)},New:$.id:$.name`, `stored in clear: ${FIELDS[0]}.`],
    ['configure-plugin -prop ignore-lost-keys=true', 'read as null']
  ] as const) {
    const message = await run(`${command} -p encryption`).catch(String)
    t.match(message, /Nothing was changed, because plugin encryption has state.*--force/, command)
    t.match(message, loss)
  }
  t.match(await run('plugins'), /encryption .* default +Active/)
  await run(`configure-plugin -p encryption -prop fields=New:$.id:$.name,${FIELDS}`)
  t.match(await run(`configure-plugin -p encryption --force -o json -prop fields=${FIELDS}`), 'in clear: New')
})

t.test(
  'after a forced pause or removal, the status warns until the plugin is active or forgotten',
  async t => {
    await run('pause-plugin -p encryption --force')
    await warns()
    await t.rejects(run('unregister-plugin -p encryption'), /--force/)
    await run('activate-plugin -p encryption')
    await isOk()
    await run('unregister-plugin -p encryption --force')
    await warns()
    await run('configure-plugin -p encryption -prop key=secret:master')
    await run('activate-plugin -p encryption')
    await server.events.append([joined('8')])
    t.same(filesWith(server.directory, EMAIL), [], 'the fields are encrypted again')
    await run('unregister-plugin -p encryption --force --forget')
    await isOk()
    t.notMatch(await run('plugins'), 'default')
  }
)
