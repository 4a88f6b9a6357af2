import t from 'tap'
import { Connection } from '../../../../plugins/add-ons/import-export/connection.js'
import { handOver } from '../../../../plugins/add-ons/import-export/schedules.js'
import type { Copy } from '../../../../plugins/add-ons/import-export/switch-over.js'
import type { TestServer } from '../../../../src/testing.js'
import { collect, range } from '../../../client/support/helpers.js'
import { filesWith } from '../../../support/files-with.js'
import { testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'
import { MASTER } from '../encryption/fixtures.js'
import { EMAIL, FIELDS, joined } from '../encryption/server-fixture.js'
import { RunningCommand } from './fixture.js'

const options = { plugins: ['encryption'], secrets: { master: MASTER } }
const [source, target] = [await testServer(t, options), await testServer(t, options)]
const overdue = (data: unknown) => ({ type: 'Overdue', data, tags: { order: '1' } })

async function setUp(context: string) {
  for (const server of [source, target]) await server.run('register-context', '-c', context, '--dcb')
  return {
    original: source.open({ context }).events,
    copy: target.open({ context }).events,
    forth: (...more: string[]) => target.run('import', '--from', source.address, '-c', context, ...more),
    back: (...more: string[]) => source.run('import', '--from', target.address, '-c', context, ...more),
    list: async (server: TestServer) => JSON.parse(await server.run('schedules', '-c', context, '-o', 'json'))
  }
}

await t.test('each event is published once if they keep falling due during the switch-over', async t => {
  const { original, copy, forth } = await setUp('busy')
  await Promise.all(range(600).map(i => original.schedule(overdue(i), { after: 25 * i })))
  await forth('--switch-over')
  const head = await original.head()
  for (const server of [source, target]) await server.clock.advance('1h')
  t.equal(await original.head(), head)
  const published = (await collect(copy.source('all'))).map(({ data }) => data as number)
  t.same(
    published.sort((a, b) => a - b),
    range(600)
  )
})

await t.test('the copies follow the source, are armed by the switch-over, and can go back', async t => {
  const { original, copy, forth, back, list } = await setUp('shop')
  for (const key of ['cancelled', 'earlier', 'later'])
    await original.schedule(overdue(key), { key, after: '5d' })
  await original.schedule(overdue('old'), { key: 'changed', at: 9e12 })
  await original.schedule(overdue('published'), { after: '1h' })
  const held = await original.schedule({ type: 'Classic', metadata: { n: 1 } }, { after: '5d' })
  t.match(await forth(), /6 scheduled events, disarmed.*again with --switch-over/s)
  for (const server of [source, target]) await server.clock.advance('1h')
  t.equal(await copy.head(), 0)
  const warns = async (server: TestServer) => /are disarmed/.test(await server.run('status').catch(String))
  await until('the status warns', () => warns(target))

  await original.cancelSchedule({ key: 'cancelled' })
  await original.schedule(overdue('earlier'), { key: 'earlier', after: '1d' })
  await original.schedule(overdue('later'), { key: 'later', after: '9d' })
  await original.schedule(overdue('new'), { key: 'changed', at: 9e12 })
  await forth()
  const expected = await list(source)
  t.same(await list(target), { ...expected, mode: 'disarmed' })
  await t.rejects(back(), /the target may be in use/)
  await forth('--switch-over')
  t.same([await list(source), await list(target)], [{ ...expected, mode: 'handed over' }, expected])
  await t.rejects(original.schedule(overdue('late'), { after: 0 }), /disarmed/)
  await until('neither status warns', async () => !(await warns(source)) && !(await warns(target)))

  await copy.cancelSchedule(held)
  await copy.cancelSchedule({ key: 'later' })
  t.match(await forth('--switch-over'), /already handed over/)
  await back('--switch-over')
  for (const server of [source, target]) await server.clock.advance('10d')
  t.same(
    (await collect(original.source('all'))).map(({ data }) => data),
    ['published', 'earlier']
  )
  t.equal(await copy.head(), 1)
})

await t.test('a failed switch-over arms the source again, and an interrupted one resumes', async t => {
  const { original, forth, list } = await setUp('live')
  await original.schedule(overdue(1), { after: '1d' })
  let hasFailed = false
  const failing = t.rejects(forth('--switch-over'), /still receiving/).then(() => (hasFailed = true))
  await until('the import fails', () => original.append([overdue(0)]).then(() => hasFailed))
  await failing
  t.same([(await list(source)).mode, (await list(target)).mode], ['armed', 'disarmed'])
  await source.run('schedules', 'disarm', '-c', 'live', '--yes')
  await forth('--switch-over')
  t.has(await list(target), { mode: 'armed', pending: 1 })
})

await t.test('a switch-over of several contexts can be killed and repeated', async t => {
  const [done, open] = [await setUp('done'), await setUp('open')]
  for (const { original } of [done, open]) await original.schedule(overdue(1), { after: '1d' })
  await done.forth('--switch-over')
  const args = ['import', '--from', source.address, '-c', 'done,open', '--switch-over']
  const command = new RunningCommand(target.directory, ...args, '-S', target.url)
  await command.until('the source is disarmed', async () => (await open.list(source)).mode !== 'armed')
  await command.signal('SIGKILL')
  await target.run(...args)
  for (const server of [source, target]) await server.clock.advance('1d')
  for (const { original, copy } of [done, open]) t.same([await original.head(), await copy.head()], [0, 1])
})

for (const [context, lost, mode] of [
  ['source-lost', source, 'disarmed'],
  ['target-lost', target, 'handed over']
] as const)
  await t.test(`${context}: no target is armed while another could still take over`, async t => {
    const { original, forth, list } = await setUp(context)
    await original.schedule(overdue(1), { after: '1d' })
    await forth()
    const loss = new AbortController()
    const side = (server: TestServer) => {
      const { signal } = server === lost ? loss : new AbortController()
      return { connection: new Connection(context, server.open({ context }), { signal, onRetry() {} }) }
    }
    async function* finish() {
      yield 'copied'
      loss.abort()
    }
    await t.rejects(
      collect(handOver([{ context, source: side(source), target: side(target) } as Copy], finish()))
    )
    t.same([(await list(source)).mode, (await list(target)).mode], [mode, 'disarmed'])
    if (lost === target) await t.rejects(forth('--switch-over'), /myelin schedules arm -c target-lost/)
    else await forth('--switch-over')
  })

await t.test('encrypted fields are not stored in clear', async t => {
  const { original, forth, list } = await setUp('personal')
  const config = { key: 'secret:master', fields: FIELDS }
  await source.activate('encryption', config, 'personal')
  await original.schedule(joined('7'), { after: '1d' })
  await t.rejects(forth(), /not active in context personal of the target.*Nothing was written/)
  await target.activate('encryption', { ...config, fields: FIELDS.slice(1) }, 'personal')
  await t.rejects(forth(), /in clear: Joined:\$.id:\$.email\..*Nothing was written/)
  await target.activate('encryption', { ...config, fields: ['More:$.id:$.name', ...FIELDS] }, 'personal')
  await forth()
  t.match((await list(target)).events, [{ preview: EMAIL }])
  t.same(filesWith(target.directory, EMAIL), [])
})
