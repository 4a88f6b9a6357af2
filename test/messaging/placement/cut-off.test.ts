import t from 'tap'
import { findLeaderElsewhere, LeaderlessPeriod } from '../../../src/messaging/placement/cut-off-policy.js'
import { FakeStream } from '../fixtures.js'
import { TestCluster } from '../peers/cluster.js'
import { connect } from '../platform-fixtures.js'

t.test('a leader can exist only where a node says so, or behind a silent majority', async t => {
  const primary = (hasLeader?: boolean) => ({ isPrimary: true, hasLeader })
  const other = (hasLeader?: boolean) => ({ isPrimary: false, hasLeader })
  t.equal(findLeaderElsewhere(true, []), 'no', 'a single node')
  t.equal(findLeaderElsewhere(true, [primary(), other()]), 'no', 'one of two primaries cannot lead alone')
  t.equal(findLeaderElsewhere(true, [primary(), primary(false)]), 'no', 'an election')
  t.equal(findLeaderElsewhere(true, [primary(), primary(), other(false)]), 'maybe')
  t.equal(findLeaderElsewhere(false, [primary()]), 'maybe', 'a messaging-only node')
  t.equal(findLeaderElsewhere(true, [primary(), primary(), other(true)]), 'yes')
})

function cutOffPeriod(): LeaderlessPeriod {
  const period = new LeaderlessPeriod(3000)
  period.observe('maybe', 3000, 0)
  return period
}

t.test('a client is accepted after three refusals, or after searching for three seconds', async t => {
  const period = cutOffPeriod()
  const refusals = (id: string, ...times: number[]) => times.map(nowMs => period.refuses(id, nowMs))
  t.same(refusals('quick', 0, 200, 400, 600, 800), [true, true, true, false, false])
  t.same(refusals('slow', 0, 12_000), [true, false])
  t.same(refusals('elsewhere meanwhile', 0, 30_000, 32_000, 34_000), [true, true, true, false])
  t.same(refusals('very slow', 0, 25_000, 50_000, 75_000), [true, true, true, false])
  period.observe('maybe', 250, 100_000)
  t.same(refusals('quick', 100_000), [true], 'a client that has been gone for long starts anew')
})

t.test('a client that stays is asked again after growing pauses', async t => {
  const asked = (period: LeaderlessPeriod, seconds: number) =>
    Array.from({ length: seconds }, (_, s) => s).filter(s => period.dismisses('client', s * 1000))
  t.same(asked(cutOffPeriod(), 1100), [0, 60, 120, 240, 480, 780, 1080])
  const certain = cutOffPeriod()
  certain.dismisses('client', 0)
  certain.observe('yes', 3000, 0)
  t.same(asked(certain, 20), [0, 2, 4, 8, 16], 'sooner once a better node is known')
})

t.test('only a limited number of clients is remembered, and the others are left alone', async t => {
  const period = cutOffPeriod()
  for (let i = 0; i < 10_000; i++) period.refuses(`client-${i}`, 0)
  t.same([period.refuses('next', 0), period.dismisses('next', 0)], [false, false])
})

t.test('only clients that leave for good show that other nodes serve, and not for ever', async t => {
  const evidence = (period: LeaderlessPeriod) =>
    [19, 20, 299, 300].map(s => period.isServedElsewhere(s * 1000))
  const [left, returned, stayed, asked] = [cutOffPeriod(), cutOffPeriod(), cutOffPeriod(), cutOffPeriod()]
  for (const period of [left, returned, stayed]) period.dismisses('client', 0)
  left.dismisses('client', 5000)
  for (const nowMs of [0, 2000, 4000]) returned.refuses('client', nowMs)
  stayed.dismisses('client', 7000)
  asked.refuses('tool', 0)
  t.same(evidence(left), [false, true, true, false])
  for (const period of [returned, stayed, asked]) t.notOk(evidence(period).includes(true))
})

async function passTime(cluster: TestCluster, ms: number) {
  for (let passed = 0; passed < ms; passed += 250) {
    cluster.clock.advance(250)
    await cluster.settle()
  }
}

async function start() {
  const cluster = new TestCluster(['a', 'b', 'c'])
  const pass = (ms: number) => passTime(cluster, ms)
  await pass(1000)
  const assign = (node: string, clientId = 'new') =>
    cluster.get(node).placement.assignNode('default', { clientId, componentName: '', tags: new Map() })?.name
  return { cluster, pass, assign, c: cluster.get('c'), out: connect(cluster.get('c')).out }
}

const requests = (out: FakeStream) =>
  out.instructions().filter(({ request }) => request?.$case === 'requestReconnect').length

t.test('an election moves nobody, even if it is long or ends later on one node', async t => {
  const { cluster, pass, assign, c, out } = await start()
  cluster.leaderless.add('c')
  await pass(2500)
  cluster.leaderless.clear()
  await pass(250)
  for (const node of ['a', 'b', 'c']) cluster.leaderless.add(node)
  cluster.silence('a')
  await pass(10_000)
  t.equal(assign('c'), 'c')
  cluster.leaderless.delete('b')
  while (cluster.get('c').cutOff.leaderlessOn('b')!.size > 0) await pass(250)
  await pass(500)
  t.same([requests(out), c.cutOff.isIsolated], [0, false])
  await pass(500)
  t.equal(requests(out), 1, 'a node that misses the result does not wait for a whole election again')
})

t.test('a node that reaches a follower sends its clients there, and gets no new ones', async t => {
  const { cluster, pass, assign, c, out } = await start()
  for (const node of ['a', 'b']) for (const clientId of 'xyz') connect(cluster.get(node), { clientId })
  let changes = 0
  cluster.get('b').cutOff.onChange(() => changes++)
  cluster.leaderless.add('c')
  await pass(4250)
  t.same([requests(out), c.cutOff.isIsolated, changes], [1, true, 1])
  t.notOk(['a', 'b', 'c'].map(node => assign(node)).includes('c'))
  t.same(cluster.get('b').cutOff.leaderlessOn('c')?.get('default')?.cutOff, { isCertain: true, clients: 1 })
  cluster.leaderless.clear()
  await pass(1250)
  t.same([assign('b'), c.cutOff.isIsolated, changes], ['c', false, 2])
})

t.test('observers are sent away too, but are not counted', async t => {
  const { cluster, pass, c } = await start()
  const out = new FakeStream()
  c.platform.openStream('default', out, { isObserver: true })
  const counts = () => c.placement.candidates('default', '').map(({ clients }) => clients)
  const before = counts()
  c.placement.assignNode('default')
  t.same(counts(), before)
  cluster.leaderless.add('c')
  for (const node of ['a', 'b']) cluster.silence(node)
  await pass(3000)
  t.equal(requests(out), 1)
  t.throws(() => c.placement.assignNode('default'), { code: 'AXONIQ-1400' })
})

t.test('a node that reaches nobody accepts the clients that find nothing better', async t => {
  const { cluster, pass, assign, c, out } = await start()
  cluster.leaderless.add('c')
  for (const node of ['a', 'b']) cluster.silence(node)
  await pass(3000)
  t.equal(requests(out), 1)
  for (let i = 0; i < 3; i++)
    t.throws(() => assign('c', 'client'), { code: 'AXONIQ-1400', message: /cannot reach the leader/ })
  t.equal(assign('c', 'client'), 'c')
  t.throws(() => assign('c', 'x'.repeat(2000)), { code: 'AXONIQ-2001' })
  await pass(30_000)
  t.same([requests(out), c.cutOff.isIsolated], [1, false])
})

t.test(
  'a client that restarts under a new id after each refusal gets in, but is still asked to leave',
  async t => {
    const { cluster, pass, c } = await start()
    cluster.leaderless.add('c')
    for (const node of ['a', 'b']) cluster.silence(node)
    await pass(3000)
    const ask = (clientId: string, componentName = 'shop') =>
      c.placement.assignNode('default', { clientId, componentName, tags: new Map() })?.name
    const refused = { code: 'AXONIQ-1400' }
    for (const id of 'vwxyz') t.throws(() => ask(id), refused, 'instances that start together are refused')
    t.throws(() => ask('first', 'rare'), refused)
    await pass(6000)
    t.throws(() => ask('second', 'rare'), refused)
    t.equal(ask('restarted'), 'c')
    const { out } = connect(c, { clientId: 'restarted' })
    await pass(250)
    t.equal(requests(out), 1)
    t.throws(() => ask('restarted'), refused, 'so that it tries its other addresses')
    t.throws(() => ask('other', 'x'.repeat(2000)), { code: 'AXONIQ-2001' })
  }
)

t.test('the other contexts of a client, and of the node, are not affected', async t => {
  const { cluster, pass, c, out } = await start()
  cluster.addContext('other')
  const second = connect(c, { context: 'other' })
  cluster.leaderless.add('c')
  await pass(3000)
  t.same([requests(out), requests(second.out), c.cutOff.isIsolated], [1, 0, false])
})

t.test('an election that ends just within the grace period moves nobody', async t => {
  const period = new LeaderlessPeriod(3000)
  period.observe('no', 2750, 0)
  period.observe('yes', 250, 0)
  t.notOk(period.isCutOff, 'the result may still be on its way to this node')
  period.observe('yes', 750, 0)
  t.ok(period.isCutOff)
})

t.test('a client that alternates between two nodes without a quorum is asked ever more rarely', async t => {
  let [current, other] = [cutOffPeriod(), cutOffPeriod()]
  const asked: number[] = []
  for (let nowMs = 0; nowMs < 1_200_000; nowMs += 250) {
    for (const period of [current, other]) period.observe('maybe', 250, nowMs)
    if (!current.dismisses('client', nowMs)) continue
    asked.push(Math.round(nowMs / 60_000))
    // It asks the node that it has just left last.
    while (other.refuses('client', nowMs) && current.refuses('client', nowMs)) nowMs += 250
    ;[current, other] = [other, current]
  }
  t.same(asked, [0, 1, 2, 4, 7, 12, 17])
})

t.test('clients that only change between nodes without a quorum make none of them unready', async t => {
  const cluster = new TestCluster(['a', 'b', 'c', 'd', 'e'])
  cluster.addContext('other')
  cluster.leaderlessContexts = ['default', 'other']
  const [a, b] = [cluster.get('a'), cluster.get('b')]
  const leaving = [connect(a), connect(b, { context: 'other' })]
  for (const node of ['a', 'b']) cluster.leaderless.add(node)
  for (const node of ['c', 'd', 'e']) cluster.silence(node)
  await passTime(cluster, 3000)
  for (const { session } of leaving) session.close('moved')
  const moved = [connect(b), connect(a, { context: 'other' })]
  const isolated = () => [a.cutOff.isIsolated, b.cutOff.isIsolated]
  await passTime(cluster, 21_000)
  t.same(isolated(), [false, false])
  moved[1]!.session.close('ended')
  await passTime(cluster, 2000)
  t.same(isolated(), [false, false], 'nor the one that has no client left')
  moved[0]!.session.close('moved')
  await passTime(cluster, 2000)
  t.same(isolated(), [true, true], 'unless the clients have left both')
})

t.test('a node learns which others cannot reach it, although it reaches them', async t => {
  const { cluster, pass } = await start()
  t.same(cluster.unheard.get('c'), [])
  cluster.silence('c')
  await pass(1250)
  t.same(cluster.unheard.get('c'), ['a', 'b'])
})
