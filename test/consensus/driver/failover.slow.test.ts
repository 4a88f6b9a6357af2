import t from 'tap'
import { MessageType } from '../../../src/consensus/core/index.js'
import { orderSuccessors } from '../../../src/consensus/driver/leadership/succession.js'
import type { GroupRole } from '../../../src/consensus/index.js'
import { type ClusterOptions, GROUP, TestCluster, type TestNode } from './test-cluster.js'

const FIVE = new Array<GroupRole>(5).fill('PRIMARY')
/** Far less than the minimum election timeout of 1,000 ms. */
const SOON_MS = 250

/** Starts a cluster in which a leads every group. Returns a's successors in the first group, in order. */
async function start(options: ClusterOptions = {}) {
  const cluster = await TestCluster.start(options)
  const { a } = cluster
  for (const group of a.consensus.groups().slice(1)) a.consensus.campaign(group)
  await cluster.settle()
  const { membership, term } = a.status
  const ids = orderSuccessors(membership, { group: GROUP, term, leader: membership.self })
  const successors = ids.map(id => cluster.nodes[id - 1]!)
  return { cluster, term, successors, first: successors[0]!, second: successors[1]! }
}

function reportExit(cluster: TestCluster, to: readonly TestNode[]): void {
  for (const { name } of to) cluster.network.receiver(name).ended('a')
}

function kill(cluster: TestCluster): void {
  cluster.crash(cluster.a)
  reportExit(cluster, cluster.nodes.slice(1))
}

async function runRounds(cluster: TestCluster, count: number): Promise<void> {
  await cluster.settle()
  for (let round = 0; round < count; round++) {
    cluster.clock.advance(25)
    await cluster.settle()
  }
}

const ledBy = ({ consensus, name }: TestNode) =>
  consensus.groups().filter(group => consensus.leaderOf(group) === name)

const sendersOf = (cluster: TestCluster, type: MessageType, since: number) =>
  new Set(
    cluster.network.sent
      .slice(since)
      .filter(({ messages }) => messages.some(({ message }) => message.type === type))
      .map(({ from }) => from)
  )

for (const roles of [FIVE.slice(2), FIVE]) {
  t.test(
    `one of ${roles.length} primaries replaces a leader that has exited, and no time passes`,
    async t => {
      const { cluster, term, first } = await start({ roles })
      const since = cluster.network.sent.length
      kill(cluster)
      await cluster.settle()
      t.equal(cluster.leader, first)
      t.equal(first.status.term, term + 1)
      t.same([...sendersOf(cluster, MessageType.preVote, since)], [first.name], 'nobody else campaigns')
      t.equal(await cluster.propose(first, 'x'), 'result of x')
      await cluster.advance(50)
      t.match(first.consensus.metrics, { failovers: 1, failoverCampaigns: 1, failoversPending: 0 })
    }
  )
}

t.test('the successor with the highest priority campaigns first', async t => {
  for (const at of [1, 2]) {
    const { cluster } = await start({ priorities: [9, 1, 1].with(at, 5) })
    kill(cluster)
    await cluster.settle()
    t.equal(cluster.leader, cluster.nodes[at])
  }
})

t.test('the pre-vote is repeated for a voter that learns of the exit later', async t => {
  const { cluster, term, first, second } = await start()
  cluster.crash(cluster.a)
  reportExit(cluster, [first])
  await cluster.settle()
  t.equal(cluster.leader, undefined)
  reportExit(cluster, [second])
  await cluster.advance(50)
  t.equal(cluster.leader, first)
  t.equal(first.status.term, term + 1)
})

t.test('if the first successor is behind, the second wins the first election', async t => {
  const { cluster, term, first, second } = await start()
  cluster.network.cut('a', first.name)
  await cluster.propose(cluster.a, 'x')
  kill(cluster)
  await cluster.until(() => first.machine.applied.includes('x'), SOON_MS)
  t.equal(cluster.leader, second)
  t.equal(second.status.term, term + 1)
})

t.test('a successor that cannot write lets the others go first', async t => {
  const { cluster, first, second } = await start()
  Object.assign(first.machine, { cannotWrite: true })
  kill(cluster)
  await cluster.until(() => cluster.leader !== undefined, SOON_MS)
  t.equal(cluster.leader, second)
})

t.test('two successors that campaign at the same time do not split the vote', async t => {
  const { cluster, term, first, second } = await start()
  const since = cluster.network.sent.length
  kill(cluster)
  second.consensus.campaign(GROUP)
  await cluster.settle()
  t.equal(sendersOf(cluster, MessageType.preVote, since).size, 2)
  t.equal(cluster.leader, first)
  t.equal(first.status.term, term + 1)
})

t.test('an election on a slow disk is not interrupted', async t => {
  const { cluster, term, first, second } = await start()
  kill(cluster)
  cluster.network.filter = (_from, _to, { message }) => {
    if (message.type === MessageType.vote) second.log.hold()
    return true
  }
  await cluster.advance(500)
  t.equal(first.status.role, 'candidate')
  second.log.release()
  await cluster.settle()
  t.equal(cluster.leader, first)
  t.equal(first.status.term, term + 1)
})

t.test('a busy node does not restart an election whose votes are still on their way', async t => {
  const { cluster, term, first, second } = await start()
  kill(cluster)
  cluster.network.filter = (_from, _to, { message }) => {
    if (message.type === MessageType.vote) second.log.hold()
    return true
  }
  await cluster.settle()
  // A blocked event loop makes up for missed ticks, but not for missed rounds.
  for (let stall = 0; stall < 10; stall++) {
    const frozen = [first, second].map(node => cluster.freeze(node))
    cluster.clock.advance(500)
    for (const { thaw } of frozen) thaw()
    await cluster.settle()
  }
  second.log.release()
  await cluster.settle()
  t.equal(cluster.leader, first)
  t.equal(first.status.term, term + 1)
})

t.test('a queued message of the dead leader does not delay the failover', async t => {
  const { cluster, first, second } = await start()
  const last = cluster.network.sent.findLast(({ from, to }) => from === 'a' && to === second.name)!
  cluster.network.receiver(second.name).received('a', last.messages)
  kill(cluster)
  await cluster.settle()
  t.equal(cluster.leader, first)
})

t.test('a flapping link changes neither the term nor the leader', async t => {
  const { cluster, term, first } = await start()
  for (let flap = 0; flap < 20; flap++) {
    cluster.network.cut('a', first.name)
    cluster.network.cut(first.name, 'a')
    reportExit(cluster, [first])
    await cluster.advance(50 + 100 * flap)
    cluster.network.heal()
    await cluster.until(() => first.status.leader === 'a')
  }
  t.equal(first.consensus.metrics.failovers, 20)
  t.same(
    cluster.nodes.map(({ status }) => [status.leader, status.term]),
    cluster.nodes.map(() => ['a', term])
  )
})

t.test('two of five primaries and all backups cannot unseat a leader that the others still hear', async t => {
  const cluster = await TestCluster.start({ roles: [...FIVE, 'ACTIVE_BACKUP', 'PASSIVE_BACKUP'] })
  const { term } = cluster.a.status
  const misled = cluster.nodes.slice(3)
  for (const { name } of misled) cluster.network.cut('a', name)
  reportExit(cluster, misled)
  await cluster.advance(6000)
  t.equal(cluster.leader, cluster.a)
  t.same(new Set(cluster.nodes.map(({ status }) => status.term)), new Set([term]))
  const metrics = misled.map(({ consensus }) => consensus.metrics)
  t.same(
    metrics.map(({ failoversExpired, failoversPending }) => [failoversExpired, failoversPending]),
    [1, 1, 0, 0].map(expired => [expired, 0]),
    'the primaries give up'
  )
  t.ok(metrics.every(({ failoverCampaigns }, i) => failoverCampaigns <= (i < 2 ? 6 : 0)))
})

t.test('a false report does not unseat the leader of a quiescent group', async t => {
  const { cluster, term } = await start({ groups: 4, options: { limits: { awakeGroupsMin: 1 } } })
  const { a, b } = cluster
  await cluster.until(() => b.consensus.metrics.quiescentGroups === 3)
  reportExit(cluster, [b])
  await cluster.advance(5000)
  for (const group of b.consensus.groups()) t.match(b.consensus.status(group), { leader: 'a', term })
  await cluster.until(() => b.consensus.metrics.quiescentGroups === 3)
  t.equal(ledBy(a).length, 4)
  kill(cluster)
  await cluster.settle()
  t.equal(ledBy(b).length + ledBy(cluster.c).length, 4, 'a true report replaces it')
})

t.test('a successor that ignores the report is passed over', async t => {
  const { cluster, first, second } = await start()
  cluster.crash(cluster.a)
  first.consensus.raftOf(GROUP)!.forgetLeader()
  reportExit(cluster, [second])
  await cluster.until(() => cluster.leader !== undefined, SOON_MS)
  t.equal(cluster.leader, second)
})

t.test('1,000 groups fail over at a bounded rate, with one election each, to both survivors', async t => {
  const { cluster, term } = await start({ groups: 1000 })
  const survivors = cluster.nodes.slice(1)
  const campaigns = () => survivors.map(({ consensus }) => consensus.metrics.failoverCampaigns)
  kill(cluster)
  await cluster.settle()
  t.same(campaigns(), [64, 64])
  await runRounds(cluster, 8)
  t.equal(survivors.flatMap(ledBy).length, 1000)
  t.same(
    campaigns(),
    survivors.map(node => ledBy(node).length),
    'every campaign succeeds'
  )
  for (const count of campaigns()) t.ok(count > 450 && count < 550, `${count} groups`)
  const { consensus } = cluster.b
  t.same(new Set(consensus.groups().map(group => consensus.status(group)!.term)), new Set([term + 1]))
})

t.test('election timeouts do not bypass the limit while a failover is in progress', async t => {
  const { cluster } = await start({
    groups: 100,
    options: { limits: { campaignsPerRoundMax: 1, awakeGroupsMin: 100 } }
  })
  cluster.network.isolate('a')
  await cluster.advance(900)
  kill(cluster)
  await runRounds(cluster, 20)
  t.equal(cluster.nodes.slice(1).flatMap(ledBy).length, 2 * 21)
})
