import t from 'tap'
import { MessageType } from '../../../src/consensus/core/index.js'
import { type GroupMessage, NotLeaderError, RetryableReadError } from '../../../src/consensus/index.js'
import { GROUP, outcome, TestCluster } from './test-cluster.js'

t.test('leadership is transferred to a named member, or to the best candidate', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'x')
  await cluster.advance(400)
  const moved = cluster.a.consensus.transferLeadership(GROUP, 'c')
  await cluster.settle()
  t.equal(await moved, 'c')
  t.equal(cluster.c.status.role, 'leader')
  await cluster.advance(400)
  const back = cluster.c.consensus.transferLeadership(GROUP)
  await cluster.settle()
  await back
  t.not(cluster.leader, cluster.c)
  t.equal(cluster.a.consensus.metrics.transfersStarted, 1)
})

t.test('an impossible leadership transfer is rejected with a reason', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'PASSIVE_BACKUP'] })
  await cluster.advance(400)
  const refused = (node: string) => outcome(cluster.a.consensus.transferLeadership(GROUP, node))
  t.match(await refused('z'), { code: 'AXONIQ-2307', message: /z is not a member/ })
  t.match(await refused('c'), { code: 'AXONIQ-2307', message: /PASSIVE_BACKUP.*cannot become leader/ })
  t.match(await refused('a'), { code: 'AXONIQ-2307', message: /is already the leader/ })
  t.ok((await outcome(cluster.b.consensus.transferLeadership(GROUP, 'a'))) instanceof NotLeaderError)
  const alone = await TestCluster.start({ roles: ['PRIMARY'] })
  t.match(await outcome(alone.a.consensus.transferLeadership(GROUP)), {
    code: 'AXONIQ-2100',
    message: /no other active primary/
  })
})

t.test('leadership is not transferred to a member with a large apply backlog', async t => {
  const cluster = await TestCluster.start({ options: { limits: { applyLagMax: 2 } } })
  let release = () => {}
  cluster.b.machine.slow = new Promise(resolve => {
    release = resolve
  })
  for (let i = 0; i < 10; i++) await cluster.propose(cluster.a, `${i}`)
  await cluster.advance(700)
  const moved = outcome(cluster.a.consensus.transferLeadership(GROUP, 'b'))
  await cluster.advance(2100)
  t.match(await moved, { code: 'AXONIQ-10001', message: /too many unapplied entries/ })
  t.equal(cluster.a.status.role, 'leader')
  cluster.b.machine.slow = undefined
  release()
  await cluster.advance(700)
  const again = cluster.a.consensus.transferLeadership(GROUP, 'b')
  await cluster.settle()
  t.equal(await again, 'b')
})

t.test('proposals wait during a leadership transfer, and are accepted if it fails', async t => {
  const cluster = await TestCluster.start()
  await cluster.advance(400)
  cluster.network.filter = (_from, _to, { message }) => message.type !== MessageType.timeoutNow
  const moved = outcome(cluster.a.consensus.transferLeadership(GROUP, 'b'))
  await cluster.settle()
  t.not(cluster.a.consensus.raftOf(GROUP)!.raft.leadTransferee, 0)
  let result: unknown
  void cluster.propose(cluster.a, 'meanwhile').then(value => {
    result = value
  })
  await cluster.settle()
  t.equal(result, undefined)
  await cluster.advance(1200)
  t.match(await moved, { code: 'AXONIQ-10003' })
  t.equal(result, 'result of meanwhile')
  t.equal(cluster.a.consensus.metrics.transfersFailed, 1)
})

t.test(
  'a proposal that waits during a successful transfer is not stored, and its error names the new leader',
  async t => {
    const cluster = await TestCluster.start()
    await cluster.advance(400)
    let deliver = () => {}
    cluster.network.filter = (from, to, message) => {
      if (message.message.type !== MessageType.timeoutNow) return true
      deliver = () => cluster.network.receiver(to).received(from, [message])
      return false
    }
    const moved = cluster.a.consensus.transferLeadership(GROUP, 'b')
    await cluster.settle()
    const waiting = outcome(cluster.propose(cluster.a, 'meanwhile'))
    await cluster.settle()
    deliver()
    await cluster.settle()
    t.equal(await moved, 'b')
    const error = await waiting
    t.ok(error instanceof NotLeaderError)
    t.equal((error as NotLeaderError).leader, 'b')
    t.equal(cluster.a.consensus.queuedBytes, 0)
  }
)

t.test('close transfers leadership of all groups before it completes', async t => {
  const cluster = await TestCluster.start({ groups: 3 })
  for (const group of [2, 3]) cluster.a.consensus.campaign(group)
  await cluster.advance(400)
  const closing = cluster.a.consensus.close()
  await cluster.advance(200)
  await closing
  for (const group of [1, 2, 3]) {
    t.ok([cluster.b, cluster.c].some(node => node.consensus.status(group)?.role === 'leader'))
  }
  t.equal(cluster.a.log.closed, true)
})

t.test('if one member does not take over, close tries the next', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'x')
  await cluster.advance(400)
  cluster.network.filter = (_from, to, { message }) => message.type !== MessageType.timeoutNow || to !== 'b'
  const closing = cluster.a.consensus.close()
  const proposal = outcome(cluster.propose(cluster.a, 'late'))
  await cluster.advance(2500)
  await closing
  t.equal(cluster.c.status.role, 'leader')
  t.equal(await proposal, 'result of late', 'accepted between the two attempts')
  t.match(await outcome(cluster.propose(cluster.a, 'too late')), {
    code: 'AXONIQ-1100',
    message: /shutting down/
  })
  t.match(
    await outcome(cluster.a.consensus.readBarrier(GROUP)),
    { code: 'AXONIQ-1100' },
    'reads are rejected too'
  )
})

t.test('close does not wait forever for unresponsive peers', async t => {
  const cluster = await TestCluster.start()
  cluster.network.isolate('a')
  const proposal = outcome(cluster.propose(cluster.a, 'x'))
  const closing = cluster.a.consensus.close()
  await cluster.advance(7000)
  await closing
  t.match(await proposal, { code: /AXONIQ-(9100|10003|1100)/ })
})

t.test(
  'a higher-priority member becomes leader after keeping up for a while, with a cooldown before the next time',
  async t => {
    const cluster = await TestCluster.start({ priorities: [1, 5, 3] })
    await cluster.advance(4000)
    t.equal(cluster.leader, cluster.a, 'not immediately')
    await cluster.until(() => cluster.leader === cluster.b, 8000)
    const { transfersStarted } = cluster.b.consensus.metrics
    await cluster.advance(15_000)
    t.equal(cluster.leader, cluster.b)
    t.equal(cluster.b.consensus.metrics.transfersStarted, transfersStarted)
  }
)

t.test(
  'one ReadIndex request serves all waiting reads, which resolve once all earlier entries are applied',
  async t => {
    const cluster = await TestCluster.start()
    await cluster.propose(cluster.a, 'x')
    const seen: number[] = []
    const reads = Array.from({ length: 50 }, () =>
      cluster.b.consensus.readBarrier(GROUP).then(() => seen.push(cluster.b.machine.applied.length))
    )
    await cluster.settle()
    await Promise.all(reads)
    t.ok(
      seen.every(length => length === 1),
      'a follower sees all entries committed before the request'
    )
    const asked = cluster.network.sent.flatMap(({ messages }) =>
      messages.filter(({ message }) => message.type === MessageType.readIndex)
    )
    t.equal(asked.length, 1)
    const own = cluster.a.consensus.readBarrier(GROUP)
    await cluster.settle()
    await own
  }
)

t.test('a read that is not confirmed in time fails with a retryable error', async t => {
  const cluster = await TestCluster.start({ options: { limits: { readsMax: 3 } } })
  cluster.network.isolate('a')
  const read = outcome(cluster.a.consensus.readBarrier(GROUP))
  await cluster.settle()
  const more = [1, 2].map(() => outcome(cluster.a.consensus.readBarrier(GROUP)))
  t.match(await outcome(cluster.a.consensus.readBarrier(GROUP)), { message: /3 reads are already pending/ })
  await cluster.until(() => cluster.a.status.role !== 'leader')
  for (const error of [await read, ...(await Promise.all(more))]) t.ok(error instanceof RetryableReadError)
})

t.test('pending reads are resent to the next leader after a leader change', async t => {
  const cluster = await TestCluster.start()
  await cluster.propose(cluster.a, 'x')
  cluster.network.filter = (_from, _to, { message }) => message.type !== MessageType.readIndexResponse
  const read = outcome(cluster.b.consensus.readBarrier(GROUP))
  await cluster.settle()
  cluster.crash(cluster.a)
  cluster.network.filter = () => true
  await cluster.until(() => cluster.leader !== undefined)
  await cluster.advance(500)
  t.equal(await read, undefined)
  t.same(cluster.b.machine.applied, ['x'])
})

t.test('without a leader, a read times out with an error that says so', async t => {
  const cluster = await TestCluster.start()
  cluster.network.isolate('b')
  await cluster.until(() => cluster.b.status.leader === undefined)
  const read = outcome(cluster.b.consensus.readBarrier(GROUP))
  await cluster.advance(2600)
  t.match(await read, { code: 'AXONIQ-2100' })
})

t.test('a backup without a leader waits for the next one, and then rejects the barrier', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'PRIMARY', 'PASSIVE_BACKUP'] })
  const backup = cluster.nodes[3]!
  await cluster.advance(400)
  for (const primary of [cluster.a, cluster.b, cluster.c]) cluster.crash(primary)
  const read = outcome(backup.consensus.readBarrier(GROUP))
  const append = outcome(cluster.propose(backup, 'x'))
  await cluster.advance(2300)
  t.equal(backup.consensus.isLeaderlessBackup(GROUP), false, 'there may be a new leader soon')
  await cluster.advance(300)
  t.match(await read, { code: 'AXONIQ-2100' }, 'no quorum has confirmed the read')
  t.match(await append, { code: 'AXONIQ-1100' }, 'the leader was still known at that point')
  t.equal(backup.status.leader, undefined)
  t.equal(backup.consensus.isLeaderlessBackup(GROUP), true)
  for (const primary of [cluster.a, cluster.b]) await cluster.restart(primary)
  await cluster.until(() => backup.status.leader !== undefined)
  t.equal(backup.consensus.isLeaderlessBackup(GROUP), false)
  const next = backup.consensus.readBarrier(GROUP)
  await cluster.settle()
  await next
})

t.test('a read request is retried if it or its response is lost', async t => {
  const cluster = await TestCluster.start()
  for (const type of [MessageType.readIndex, MessageType.readIndexResponse]) {
    cluster.network.filter = (_from, _to, { message }) => message.type !== type
    const read = outcome(cluster.b.consensus.readBarrier(GROUP))
    await cluster.settle()
    cluster.network.filter = () => true
    await cluster.advance(1200)
    t.equal(await Promise.race([read, 'waits']), undefined)
  }
})

t.test('a lost read response does not block later reads forever', async t => {
  const cluster = await TestCluster.start()
  cluster.network.filter = (_from, _to, { message }) => message.type !== MessageType.readIndexResponse
  const lost = outcome(cluster.b.consensus.readBarrier(GROUP))
  await cluster.advance(5100)
  t.match(await lost, { code: 'AXONIQ-1100', message: /did not respond in time/ })
  cluster.network.filter = () => true
  const next = cluster.b.consensus.readBarrier(GROUP)
  await cluster.settle()
  await next
})

t.test('a read that times out does not fail later ones', async t => {
  const cluster = await TestCluster.start()
  await cluster.advance(400)
  cluster.network.filter = (_from, _to, { message }) => message.type !== MessageType.readIndex
  const early = outcome(cluster.c.consensus.readBarrier(GROUP))
  await cluster.advance(3500)
  const late = outcome(cluster.c.consensus.readBarrier(GROUP))
  await cluster.advance(2000)
  t.ok((await early) instanceof RetryableReadError)
  cluster.network.filter = () => true
  await cluster.advance(1500)
  t.equal(await late, undefined)
})

t.test('a response to a read from before a restart does not confirm a later read', async t => {
  const cluster = await TestCluster.start()
  const late: GroupMessage[] = []
  cluster.network.filter = (_from, _to, message) => {
    if (message.message.type !== MessageType.readIndexResponse) return true
    late.push(message)
    return false
  }
  void outcome(cluster.b.consensus.readBarrier(GROUP))
  await cluster.settle()
  cluster.crash(cluster.b)
  await cluster.restart(cluster.b)
  await cluster.until(() => cluster.b.status.leader === 'a')
  cluster.network.cut('a', 'b')
  await cluster.propose(cluster.a, 'x')
  const read = cluster.b.consensus.readBarrier(GROUP).then(() => [...cluster.b.machine.applied])
  await cluster.settle()
  cluster.network.receiver('b').received('a', late.slice(0, 1))
  await cluster.settle()
  cluster.network.filter = () => true
  cluster.network.heal()
  await cluster.advance(1500)
  t.same(await read, ['x'])
})
