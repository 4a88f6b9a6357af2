import t from 'tap'
import { MessageType } from '../../../src/consensus/core/index.js'
import { StorageFullError } from '../../../src/storage/index.js'
import { Recorder } from './recorder.js'
import { GROUP, outcome, TestCluster } from './test-cluster.js'

function withFeatureVersion(featureVersionMax: number): Recorder {
  const recorder = new Recorder()
  recorder.featureVersionMax = featureVersionMax
  return recorder
}

t.test('the feature version is not raised above its limit', async t => {
  const cluster = await TestCluster.start({ machine: () => withFeatureVersion(2) })
  await cluster.advance(3000)
  let limit = 2
  for (const { consensus, machine } of cluster.nodes) {
    consensus.limitFeatureVersions(() => limit)
    machine.featureVersionMax = 3
  }
  await cluster.advance(4000)
  t.equal(cluster.leader!.status.membership.rules, 2)
  limit = 9
  await cluster.advance(4000)
  t.equal(cluster.leader!.status.membership.rules, 3)
})

t.test('the feature version is raised through the log once every member supports it', async t => {
  const versions = [2, 2, 1]
  let built = 0
  const cluster = await TestCluster.start({ machine: () => withFeatureVersion(versions[built++] ?? 2) })
  await cluster.advance(3000)
  for (const { machine } of cluster.nodes) t.same(machine.usedRules, [1])
  cluster.crash(cluster.c)
  await cluster.restart(cluster.c)
  await cluster.advance(4000)
  for (const node of cluster.nodes) {
    t.equal(node.machine.usedRules.at(-1), 2, node.name)
    t.equal(node.status.membership.rules, 2)
  }
  t.equal(await cluster.propose(cluster.leader!, 'x'), 'result of x')
})

t.test(
  'a node that does not support the current feature version stops the group and reports why',
  async t => {
    let featureVersionMax = 2
    const cluster = await TestCluster.start({ machine: () => withFeatureVersion(featureVersionMax) })
    await cluster.advance(3000)
    const position = cluster.c.consensus.applied(GROUP)
    t.equal(position.membership!.rules, 2)
    featureVersionMax = 1
    cluster.crash(cluster.c)
    await t.rejects(
      cluster.restartAt(cluster.c, { position, state: [] }),
      /requires feature version 2.*supports up to 1: upgrade this node/
    )
    cluster.crash(cluster.c)
    await cluster.restart(cluster.c)
    await cluster.advance(1000)
    t.match(cluster.c.status, {
      role: 'fatal',
      failure: /requires feature version 2.*supports up to 1: upgrade this node/
    })
    t.equal(await cluster.propose(cluster.a, 'x'), 'result of x')
  }
)

t.test('on a stalled disk, leadership moves to other nodes, and the process eventually exits', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'x')
  await cluster.advance(700)
  cluster.a.log.hold()
  const proposal = outcome(cluster.propose(cluster.a, 'slow'))
  await cluster.advance(1900)
  t.equal(cluster.leader, cluster.a, 'not immediately')
  await cluster.until(() => cluster.leader !== cluster.a, 3000)
  await cluster.advance(15_000)
  t.same(cluster.a.events, [])
  await cluster.advance(5000)
  t.match(cluster.a.events, [/fatal: Error: a log write has been pending for \d+ ms/])
  await proposal
})

t.test('a leader with a full disk transfers leadership to a member with free space', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'x')
  await cluster.advance(700)
  const full = new StorageFullError('the disk is full')
  const append = t.capture(cluster.a.log, 'append', () => Promise.reject(full))
  const unknown = outcome(cluster.propose(cluster.a, 'hits a full disk'))
  await cluster.until(() => cluster.leader !== cluster.a)
  t.match(await unknown, { code: 'AXONIQ-10003', message: /^outcome unknown/ })
  t.equal(await cluster.propose(cluster.leader!, 'y'), 'result of y')
  append.restore()
  await cluster.until(() => cluster.a.machine.applied.at(-1) === 'y')
  t.same(cluster.a.machine.applied, ['x', 'hits a full disk', 'y'])
})

t.test('a leader that is low on disk space transfers leadership, unless the others are low too', async t => {
  const cluster = await TestCluster.start()
  await cluster.advance(700)
  cluster.a.machine.cannotWrite = true
  await cluster.until(() => cluster.leader !== cluster.a)
  const second = cluster.leader!
  t.equal(await cluster.propose(second, 'x'), 'result of x')
  await cluster.advance(700)
  second.machine.cannotWrite = true
  await cluster.advance(10_000)
  t.equal(cluster.leader, second, 'one member with free space is not a quorum')
  cluster.a.machine.cannotWrite = false
  await cluster.until(() => cluster.leader !== second)
})

t.test(
  'an append that misses its quorum because of full disks fails with the names of those nodes',
  async t => {
    const cluster = await TestCluster.start()
    await cluster.advance(700)
    const full = new StorageFullError('the disk is full')
    for (const { log } of [cluster.b, cluster.c]) t.capture(log, 'append', () => Promise.reject(full))
    const late = outcome(cluster.propose(cluster.a, 'x'))
    await cluster.advance(15_000)
    t.match(await late, {
      code: 'AXONIQ-10003',
      message: /^outcome unknown.*stalled disk: b, c\. Free up space/
    })
  }
)

t.test('a member with a full disk does not accumulate duplicate responses', async t => {
  const cluster = await TestCluster.start()
  await cluster.advance(700)
  const full = new StorageFullError('the disk is full')
  const append = t.capture(cluster.b.log, 'append', () => Promise.reject(full))
  await cluster.propose(cluster.a, 'x')
  await cluster.advance(30_000)
  const before = cluster.network.sent.length
  append.restore()
  await cluster.until(() => cluster.b.machine.applied.length === 1)
  const responses = cluster.network.sent
    .slice(before)
    .filter(({ from }) => from === 'b')
    .flatMap(({ messages }) => messages)
    .filter(({ message }) => message.type === MessageType.appendResponse)
  t.ok(responses.length < 10, `${responses.length} responses`)
})

t.test('lost messages are resent once the transport reports the loss', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'first')
  cluster.network.cut('a', 'b')
  await cluster.propose(cluster.a, 'second')
  cluster.network.heal()
  cluster.network.receiver('a').unreachable('b', GROUP)
  t.equal(cluster.a.status.peers[0]!.state, 'probe')
  await cluster.propose(cluster.a, 'third')
  await cluster.settle()
  t.same(cluster.b.machine.applied.slice(0, 2), ['first', 'second'])
})

t.test('a member that has lost all or the end of its journal does not start', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'x')
  await cluster.advance(400)
  const position = cluster.b.consensus.applied(GROUP)
  const fresh = await TestCluster.start({ roles: ['PRIMARY'] })
  await t.rejects(fresh.a.consensus.start(7, new Recorder(), position), {
    name: 'StorageCorruptionError',
    message: /the journal was lost.*rejoin/
  })
  await fresh.a.log.append([{ group: 8, entries: [], hardState: { term: 5, vote: 1, commit: 9 } }])
  const { membership } = position
  await fresh.a.log.append([
    {
      group: 8,
      entries: [{ index: 1, term: 5, kind: 0, data: Buffer.alloc(1) }],
      hardState: { term: 5, vote: 1, commit: 9 }
    }
  ])
  await t.rejects(
    fresh.a.consensus.start(8, new Recorder(), { index: 0, term: 0, membership: membership! }),
    {
      name: 'StorageCorruptionError',
      message: /ends at index 1, before its commit index 9/
    }
  )
})
