import t from 'tap'
import type { TestServer } from '../../../src/testing.js'
import { collect, range } from '../../client/support/helpers.js'
import { MASTER } from '../../plugins/encryption/fixtures.js'
import { EMAIL, FIELDS, joined } from '../../plugins/encryption/server-fixture.js'
import { until } from '../../support/cluster-processes.js'
import { filesWith } from '../../support/files-with.js'
import { testServer } from '../../support/test-server.js'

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
  const published = (await collect(copy.source([]))).map(({ data }) => data as number)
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
  await t.rejects(forth('--switch-over'), /handed them over already/)
  await back('--switch-over')
  for (const server of [source, target]) await server.clock.advance('10d')
  t.same(
    (await collect(original.source([]))).map(({ data }) => data),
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
  await source.run('schedules', 'disarm', '-c', 'live')
  await forth('--switch-over')
  t.has(await list(target), { mode: 'armed', pending: 1 })
})

await t.test('encrypted fields are not stored in clear', async t => {
  const { original, forth, list } = await setUp('personal')
  const config = { key: 'secret:master', fields: FIELDS }
  await source.activate('encryption', config, 'personal')
  await original.schedule(joined('7'), { after: '1d' })
  await t.rejects(forth(), /not active in context personal of the target.*Nothing was written/)
  await target.activate('encryption', config, 'personal')
  await forth()
  t.match((await list(target)).events, [{ preview: EMAIL }])
  t.same(filesWith(target.directory, EMAIL), [])
})
