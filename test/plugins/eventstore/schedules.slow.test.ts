import t from 'tap'
import type { SchedulesJson } from '../../../src/api/index.js'
import { connect, rpcs } from '../../../src/client/entry.js'
import { collect, range } from '../../client/support/helpers.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { testServer } from '../../support/test-server.js'
import { until } from '../../support/until.js'
import { checkPaths, EMAIL, joined, start } from '../add-ons/encryption/server-fixture.js'

const overdue = (order: string, data?: unknown) => ({ type: 'Overdue', data, tags: { order } })

t.test('one node', async t => {
  const server = await testServer(t, { dcb: true })
  const client = await connect({ servers: [server.address] })
  t.teardown(() => client.close())
  const { events } = client
  const published = (order: string) => collect(events.source([{ tags: { order } }]))
  const list = async (...args: string[]): Promise<SchedulesJson> =>
    JSON.parse(await server.run('schedules', '-o', 'json', ...args))
  await server.run('register-context', '-c', 'classic')
  const classic = server.open({ context: 'classic' }).events

  await t.test('a key replaces and cancels, and the clock publishes what is due', async t => {
    await server.clock.advance('30d')
    await events.schedule(overdue('1', 'old'), { key: 'pay/1', after: '10m' })
    await events.schedule(overdue('1', 'new'), { key: 'pay/1', after: '15m' })
    await events.schedule(overdue('1', 'cancelled'), { key: 'ship/1', after: '1m' })
    await classic.cancelSchedule({ key: 'pay/1' })
    await events.cancelSchedule({ key: 'ship/1' })
    await events.cancelSchedule(
      await events.schedule(overdue('1'), { at: new Date(server.clock.now() + 60_000) })
    )
    await server.clock.advance('10m')
    t.same(await published('1'), [])
    const dueMs = (await list()).events[0]!.dueMs
    await server.clock.advance('5m')
    const found = await published('1')
    t.same(
      found.map(({ data }) => data),
      ['new']
    )
    t.ok(found[0]!.timestamp >= dueMs)
    const condition = { criteria: [{ tags: { order: '1' } }], marker: 0 }
    await t.rejects(events.append([{ type: 'Paid' }], { condition }), { name: 'ConflictError' })
  })

  await t.test('bad input changes nothing', async t => {
    for (const options of [
      {},
      { after: '1 week' },
      { after: -1 },
      { at: 1, after: 1 },
      { at: new Date('x') },
      { at: 1, key: '' }
    ])
      await t.rejects(events.schedule(overdue('2'), options as never), TypeError)
    await t.rejects(
      events.schedule(overdue('2'), { key: 'k'.repeat(251), after: '1d' }),
      /1 to 250 characters/
    )
    await t.rejects(events.schedule(overdue('2'.repeat(100_000)), { after: '1d' }), /max-tag-size/)
    await t.rejects(classic.schedule(overdue('2'), { after: '1d' }), /DCB/)
    await t.rejects(collect(client.call(rpcs.Schedules.Schedule, [{ dueMs: Number.NaN }])), /integer/)
    await t.rejects(collect(client.call(rpcs.Schedules.SetMode, [{ mode: 3 as never }])), /no scheduler mode/)
    await t.rejects(list('--after', 'x'), /cursor/)
    await t.rejects(list('--limit', '1001'), /limit/)
    t.same(await list(), { mode: 'armed', pending: 0, events: [], next: '' })
  })

  await t.test('the list is paged by due time, and filtered by key', async t => {
    const at = server.clock.now() + 3_600_000
    await Promise.all(range(600).map(i => events.schedule(overdue('3'), { key: `é/${i}`, at: at + i })))
    const first = await list('--limit', '300')
    const second = await list('--limit', '300', '--after', first.next)
    t.same(
      [...first.events, ...second.events].map(({ token }) => token),
      range(600).map(i => `key:é/${i}`)
    )
    t.equal(second.next, '')
    t.equal((await list('--prefix', 'é/17')).events.length, 11)
    t.same((await list('--prefix', 'a', '--after', 'ff')).events, [])
    t.match(await server.run('schedules'), /600 pending events.*key:é\/0 +Overdue +order=3.*--after/s)
    await server.clock.advance('2h')
    t.equal((await published('3')).length, 600)
  })

  await t.test('a failed event is listed until it is cancelled, and its key is not logged', async t => {
    await classic.schedule(
      { type: 'Gap', aggregate: { type: 'A', id: 'a', sequence: 5 } },
      { key: EMAIL, at: 0 }
    )
    await server.clock.advance(0)
    t.match((await list('-c', 'classic', '--all')).events, [{ failure: /sequence/i }])
    for (const token of [EMAIL, `key:${EMAIL.slice(0, -1)}`])
      await t.rejects(
        server.run('schedules', 'cancel', token, '-c', 'classic', '--yes'),
        /has no scheduled event/
      )
    await server.run('schedules', 'cancel', `key:${EMAIL}`, '-c', 'classic', '--yes')
    t.same((await list('-c', 'classic', '--all')).events, [])
    t.notMatch(JSON.stringify(server.log), EMAIL)
  })

  await t.test('an erasure finds an event by any tag, keeps its tags, and warns of its key', async t => {
    const event = { type: 'Reminded', data: { email: EMAIL }, tags: { account: '1', customer: '7' } }
    await events.append([event])
    await events.schedule(event, { key: `mail/${EMAIL}`, after: '1d' })
    t.match(
      await server.run('erase', '--tag', 'customer=7', '--field', '$.email', '--yes', '-o', 'json'),
      'scheduled event key:mail/'
    )
    const [{ preview, tags }] = (await list()).events as [SchedulesJson['events'][0]]
    t.notMatch(preview, EMAIL)
    t.same(tags, ['account=1', 'customer=7'])
  })
})

t.test('a tag can name the subject of encryption, and the list honours shredding', async t => {
  const server = await start(t, { dcb: true }, ['Joined:tag.customer:$.email'])
  await server.events.schedule({ ...joined('x'), tags: { customer: '7' } }, { key: 'k', after: '1d' })
  await checkPaths(t, server, { list: () => server.get('/internal/scheduled-events') })
})

t.test('keys and disarming work through a messaging-only node, and survive a failover', async t => {
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  await cluster.form(['a', 'b', 'c', 'm'])
  await cluster.succeed('a', 'register-replication-group', '-g', 'shop', '-n', 'a,b,c', '-m', 'm')
  await cluster.succeed('a', 'register-context', '-c', 'shop', '-g', 'shop', '--dcb')
  const leader = async () => (await cluster.contexts('m')).find(({ context }) => context === 'shop')?.leader
  await until('the context has a leader', async () => Boolean(await leader()))
  const { address, url } = cluster.server('m')
  const client = await connect({ servers: [address], direct: true, context: 'shop' })
  t.teardown(() => client.close())
  await client.events.schedule(overdue('1', 'old'), { key: 'k', after: '1d' })
  await cluster.succeed('m', 'schedules', 'disarm', '-c', 'shop', '--yes')
  await cluster.kill((await leader())!)
  await t.rejects(client.events.cancelSchedule({ key: 'k' }), /disarmed|may or may not/)
  t.match(await cluster.succeed('m', 'schedules', '-c', 'shop'), /is disarmed.*key:k/s)
  await cluster.succeed('m', 'schedules', 'arm', '-c', 'shop', '--yes')
  await client.events.schedule(overdue('1', 'new'), { key: 'k', after: 0 })
  t.match(await collect(client.events.stream(), 1), [{ data: 'new' }])
  const page = await fetch(`${url}/internal/dashboard/events?context=shop&tag=order=1`)
  t.match(await page.json(), { events: [{ type: 'Overdue' }] })
})
