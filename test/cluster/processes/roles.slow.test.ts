import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { segmentFileName } from '../../../src/storage/index.js'
import { Event, ScheduleEventRequest } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { call } from '../../plugins/rest/http-client.js'
import { testEvent } from '../../support/event-client.js'
import { until } from '../../support/until.js'
import { RoamingClient } from './roaming-client.js'
import { RoleCluster } from './role-cluster.js'

/** wait-for-leader-timeout is 2.5 s; the rest is slack for a busy machine. */
const ERROR_TIMEOUT_MS = 5000
const UNCONFIRMED = 'AXONIQ-10003'
const NO_LEADER = 'AXONIQ-2100'

t.setTimeout(300_000)
const nodes = new RoleCluster()
t.teardown(() => nodes.remove())

t.test('a node without contexts reports its health and lists the nodes', async t => {
  await nodes.bootstrap({
    p4: { 'axoniq.axonserver.replication.min-active-backups': '2' },
    b1: { 'axoniq.axonserver.tags.place': 'far' }
  })
  const { url } = nodes.server('b2')
  for (const path of ['/actuator/health/readiness', '/v1/public', '/v1/public/me', '/internal/raft/status'])
    t.equal((await call(`${url}${path}`)).status, 200, path)
  t.same(await nodes.contexts('b2'), [])
  t.match(await nodes.succeed('b2', 'cluster'), /p1 .*\n(.*\n)*p4 /)
  await nodes.create({
    three: { P: 'p1 p2 p3' },
    four: { P: 'p1 p2 p3 p4' },
    backed: { P: 'p1 p2 p3', A: 'b1' },
    twice: { P: 'p1 p2 p3', A: 'b1 b2' },
    strict: { P: 'p4', A: 'b1 b2' },
    lone: { P: 'p4', A: 'b1' },
    passive: { P: 'p1 p2 p3', B: 'b1 b2' },
    central: { P: 'p4', M: 'b1 b2' },
    routed: { P: 'p1 p2 p3', M: 'b1' }
  })
  const said = ['p1', 'p2', 'p3', 'p4'].map(name => nodes.server(name).output).join()
  t.equal(said.match(/an even number of primaries.*four|four.*an even number of primaries/g)?.length, 1)
})

t.test('appends need enough active backups, but no passive backups or messaging-only nodes', async t => {
  await nodes.kill('b1')
  const [many, single] = await Promise.all([
    nodes.appendAll('p1', ['backed', 'twice', 'passive', 'routed']),
    nodes.appendAll('p4', ['strict', 'lone', 'central'])
  ])
  t.same(many, { backed: UNCONFIRMED, twice: '', passive: '', routed: '' })
  t.same(single, { strict: UNCONFIRMED, lone: UNCONFIRMED, central: '' })
  for (const name of ['backed', 'lone'])
    t.ok((await nodes.context('p1', name)).leader, `${name} keeps its leader`)
  await nodes.kill('b2')
  t.equal(await nodes.append('p4', 'central'), '')
  const withoutBoth = nodes.appendAll('p2', ['twice', 'passive'])
  await nodes.succeed('p1', 'delete-node-from-context', '-c', 'backed', '-n', 'b1')
  await until(
    'appends resume without the dead backup',
    async () => (await nodes.append('p3', 'backed')) === ''
  )

  t.same(await withoutBoth, { twice: UNCONFIRMED, passive: '' })
  for (let i = 0; i < 20; i++) await nodes.append('p2', 'passive')
  const last = await nodes.client('p1', 'passive').lastToken()
  await Promise.all([nodes.start('b1'), nodes.start('b2')])
  for (const context of ['twice', 'strict', 'lone'])
    await until(`${context} accepts appends again`, async () => (await nodes.append('b1', context)) === '')
  for (const name of ['b1', 'b2'])
    t.equal(
      (await nodes.client(name, 'passive').read(last + 1)).length,
      last + 1,
      `${name} gets the missing events`
    )
  await nodes.succeed('p1', 'add-node-to-context', '-c', 'backed', '-n', 'b1', '-r', 'ACTIVE_BACKUP')
  await nodes.settled('p1')
})

t.test('a leader needs a majority of the primaries, and backups never become leader', async t => {
  const all = ['three', 'four', 'backed', 'twice']
  await Promise.all([nodes.kill('p1'), nodes.kill('b2')])
  await nodes.hasLeader('p2', ...all)
  t.same(
    await nodes.appendAll('p2', all),
    { three: '', four: '', backed: '', twice: '' },
    'appends succeed with one primary down'
  )

  const events = (await nodes.client('p3', 'backed').lastToken()) + 1
  await nodes.kill('p2')
  await until('no node claims to be leader', async () =>
    (await nodes.contexts('p3')).every(({ context, leader }) => !all.includes(context) || leader === null)
  )
  const askedMs = performance.now()
  t.same(
    await nodes.appendAll('p3', all),
    { three: NO_LEADER, four: NO_LEADER, backed: NO_LEADER, twice: NO_LEADER },
    'with two primaries down, even a group of four has no leader'
  )
  const refused = await nodes.run('p3', 'register-context', '-c', 'more')
  t.ok(performance.now() - askedMs < 2 * ERROR_TIMEOUT_MS, 'callers get their errors promptly')
  t.match(refused, { exitCode: 148, errors: /AXONIQ-2100.*(p1.*p2|p2.*p1)/ })

  await nodes.kill('p4')
  await until('lone has no leader', async () => (await nodes.context('b1', 'lone')).leader === null)
  t.equal(await nodes.append('b1', 'lone'), NO_LEADER)
  t.equal(await nodes.append('b1', 'central'), NO_LEADER)
  const copy = await nodes.client('b1', 'backed').read(events)
  t.equal(copy.length, events, 'a backup serves reads from its own replica')
  t.equal(await nodes.client('b1', 'backed').lastToken(), events - 1)
  for (const response of await nodes.messages('b1', 'backed'))
    t.match(response, /AXONIQ-1400.*Connect to p1 or p2 or p3/)
  t.match((await call(`${nodes.server('b1').url}/actuator/health`)).body, {
    components: { raft: {}, cluster: {} }
  })

  await Promise.all(['p1', 'p2', 'p4', 'b2'].map(name => nodes.start(name)))
  await nodes.settled('p3')
  for (const context of all)
    await until(`${context} accepts appends again`, async () => (await nodes.append('p3', context)) === '')
  for (const context of ['lone', 'central'])
    await until(`${context} accepts appends again`, async () => (await nodes.append('b1', context)) === '')
})

t.test('a messaging-only node serves all calls across a leader failure, and stores nothing', async t => {
  const secret = 'what-no-disk-of-this-node-may-hold'
  const client = new RoamingClient(secret, 'routed', [nodes.server('b1').address], { place: 'far' })
  t.teardown(() => client.stop())
  await client.connect()
  client.start()
  const worksOn = async () => {
    const before = client.done
    await until('commands, queries and appends succeed', () => client.done > before + 9)
  }
  await worksOn()
  const leader = (await nodes.context('p4', 'routed')).leader!
  await nodes.kill(leader)
  await worksOn()
  await nodes.start(leader)
  await client.stop()
  t.same(client.nodes, ['b1'])
  t.same(
    client.errors.filter(error => !/^append: .*AXONIQ-(2100|10003|2000)/.test(error)),
    [],
    'only appends may have an unknown outcome'
  )

  const events = nodes.client('b1', 'routed')
  const service = '/io.axoniq.axonserver.grpc.event'
  await events.unary(`${service}.EventStore/AppendSnapshot`, testEvent(secret, 1))
  t.same(await events.snapshots(secret), [1])
  const scheduled = { instant: Date.now(), event: decodeMessage(Event, testEvent(`${secret}-later`, 0)) }
  const before = await events.lastToken()
  await events.unary(
    `${service}.EventScheduler/ScheduleEvent`,
    encodeMessage(ScheduleEventRequest, scheduled)
  )
  await until('the scheduled event is published', async () => (await events.lastToken()) === before + 1)
  t.equal((await events.read(before + 2)).at(-1)?.aggregate, `${secret}-later`)
  t.ok(filesWith(secret, nodes.server('p1').directory).length > 0, 'a primary stores the events')
  t.same(filesWith(secret, nodes.server('b1').directory), [])
})

t.test('a role changes in one step, and a member that still stores events keeps its files', async t => {
  const files = join(nodes.server('b2').directory, 'data/three')
  const become = async (role: string) => {
    await nodes.succeed('p1', 'add-node-to-context', '-c', 'three', '-n', 'b2', '-r', role)
    await nodes.settled('p1')
    t.ok(
      (await nodes.context('p1', 'three')).roles.some(member => member.node === 'b2' && member.role === role)
    )
    t.equal(await nodes.append('p2', 'three'), '', role)
  }
  await become('PASSIVE_BACKUP')
  const segment = join(files, segmentFileName(0, '.events'))
  await until('the first segment exists', () => existsSync(segment))
  // This file may still be replaced by one from the leader. `lastToken` returns only once the node has caught up.
  await nodes.client('b2', 'three').lastToken()
  const idOf = () => statSync(segment).ino
  const before = idOf()
  for (const role of ['ACTIVE_BACKUP', 'PRIMARY', 'PASSIVE_BACKUP']) await become(role)
  t.equal(idOf(), before, 'the file was not replaced')
  await become('MESSAGING_ONLY')
  await until('the events are removed', () => !existsSync(files))
  await become('PRIMARY')

  for (const name of ['b2', 'p3'])
    t.match(
      await nodes.succeed('p1', 'transfer-leadership', '-g', 'three', '-n', name),
      `${name} leads three`
    )
  t.notMatch(await nodes.succeed('p1', 'transfer-leadership', '-g', 'three'), 'p3 leads')
  t.match(await nodes.run('p1', 'transfer-leadership', '-g', 'backed', '-n', 'b1'), { exitCode: /[^0]/ })
})

/** Returns the files under a directory that contain the text. */
function filesWith(text: string, directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter(path => readFileSync(path).includes(text))
}
