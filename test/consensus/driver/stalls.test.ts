import t from 'tap'
import { StorageFullError } from '../../../src/storage/index.js'
import { Recorder } from './recorder.js'
import { GROUP, outcome, TestCluster } from './test-cluster.js'

t.test('a 5-second disk stall does not stop any group', async t => {
  const cluster = await TestCluster.start({ groups: 3 })
  const { a, b, c } = cluster
  a.consensus.campaign(2)
  b.consensus.campaign(3)
  await cluster.advance(700)
  a.log.hold()
  const slow = outcome(cluster.propose(a, 'slow'))
  await cluster.settle()
  t.equal(a.status.commit, a.status.last, 'the other two form a quorum without the leader')
  cluster.network.isolate('c')
  void outcome(cluster.propose(a, 'of two'))
  await cluster.settle()
  t.equal(
    a.status.commit,
    a.status.last - 1,
    'the leader does not count towards entries that it has not stored'
  )
  cluster.network.heal()
  for (let second = 1; second <= 5; second++) {
    const result = cluster.propose(b, `${second}`, 3)
    await cluster.advance(1000)
    t.equal(await result, `result of ${second}`, 'a group with another leader continues')
  }
  for (const group of [1, 2]) {
    const leader = [b, c].find(({ consensus }) => consensus.status(group)?.role === 'leader')!
    t.ok(leader, `group ${group} is led by another node`)
    t.equal(await cluster.propose(leader, 'goes on', group), 'result of goes on')
  }
  a.log.release()
  await cluster.advance(1000)
  await slow
  t.equal(a.status.role, 'follower')
  t.same(a.machine.applied, b.machine.applied)
  t.same(a.events, [])
})

t.test(
  'a leader that was frozen for 5 seconds is replaced, and serves no stale reads afterwards',
  async t => {
    const cluster = await TestCluster.start()
    const { a, b, c } = cluster
    await cluster.propose(a, 'before')
    await cluster.advance(400)
    const waiting: (() => void)[] = []
    cluster.network.filter = (from, to, message) => {
      if (to === 'a') waiting.push(() => cluster.network.receiver('a').received(from, [message]))
      return to !== 'a'
    }
    const frozen = cluster.freeze(a)
    await cluster.advance(5000)
    const next = [b, c].find(({ status }) => status.role === 'leader')!
    t.equal(await cluster.propose(next, 'meanwhile'), 'result of meanwhile')
    t.equal(a.status.role, 'leader', 'the old leader does not know that it was deposed')
    // The read arrives before the old leader has processed its peers' messages.
    let seen: readonly string[] | undefined
    const read = a.consensus.readBarrier(GROUP).then(() => {
      seen = [...a.machine.applied]
    })
    cluster.network.filter = () => true
    await cluster.settle()
    t.same(seen ?? ['before', 'meanwhile'], ['before', 'meanwhile'])
    frozen.thaw()
    for (const deliver of waiting) deliver()
    await cluster.advance(1000)
    await read
    t.same(seen, ['before', 'meanwhile'])
    t.equal(a.status.role, 'follower')
  }
)

t.test(
  'a leader with a stalled disk keeps leading and serving reads if the others do not form a quorum',
  async t => {
    const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY'] })
    const { a } = cluster
    await cluster.propose(a, 'before')
    await cluster.advance(400)
    a.log.hold()
    const slow = outcome(cluster.propose(a, 'slow'))
    for (let second = 1; second <= 5; second++) {
      await cluster.advance(1000)
      const read = outcome(a.consensus.readBarrier(GROUP))
      await cluster.settle()
      t.equal(await Promise.race([read, 'waits']), undefined, `second ${second}`)
    }
    a.log.release()
    await cluster.settle()
    t.equal(await Promise.race([slow, 'waits']), 'result of slow')
  }
)

t.test('a group that is removed while its entries fill a batch does not block the others', async t => {
  const cluster = await TestCluster.start({
    roles: ['PRIMARY'],
    groups: 2,
    options: { limits: { batchBytesMax: 10 } }
  })
  const { a } = cluster
  a.log.hold()
  const gone = [outcome(cluster.propose(a, 'written'))]
  await cluster.settle()
  gone.push(outcome(cluster.propose(a, 'next')))
  await cluster.settle()
  a.consensus.remove(GROUP)
  a.log.release()
  await Promise.all(gone)
  const other = cluster.propose(a, 'goes on', 2)
  await cluster.settle()
  t.equal(a.consensus.status(2)!.pendingProposals, 0)
  t.equal(await other, 'result of goes on')
})

t.test('a disk that fills up during shutdown does not block it forever', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY'] })
  const { a } = cluster
  a.log.hold()
  const written = outcome(cluster.propose(a, 'written'))
  await cluster.settle()
  let isClosed = false
  const closing = a.consensus.close().then(() => {
    isClosed = true
  })
  await cluster.settle()
  t.capture(a.log, 'append', () => Promise.reject(new StorageFullError('the disk is full')))
  a.log.refuse(new StorageFullError('the disk is full'))
  t.match(await written, { code: 'AXONIQ-10003', message: /outcome unknown.*the disk is full/ })
  await cluster.advance(10_000)
  t.equal(isClosed, true)
  if (isClosed) await closing
})

t.test('a member starts even if a full disk keeps it from applying its entries', async t => {
  let freeSpace = () => {}
  const isFull = new Promise<void>(resolve => {
    freeSpace = resolve
  })
  let slowRound: Promise<void> | undefined
  const machine = () => Object.assign(new Recorder(), { slowRound })
  const cluster = await TestCluster.start({ machine })
  const { a, c } = cluster
  for (const text of ['1', '2', '3']) await cluster.propose(a, text)
  await cluster.advance(400)
  cluster.crash(c)
  slowRound = isFull
  let isStarted = false
  const starting = cluster.restart(c).then(() => {
    isStarted = true
  })
  await cluster.until(() => isStarted)
  await starting
  t.equal(c.consensus.isStuck(GROUP), true, 'reads go to other nodes')
  await cluster.until(() => c.consensus.isInContact(GROUP))
  t.equal(c.consensus.isCaughtUp(GROUP), false, 'hearing from the leader is not enough')
  freeSpace()
  await cluster.until(() => c.machine.applied.length === 3)
  await cluster.advance(100)
  t.equal(c.consensus.isCaughtUp(GROUP), true)
  t.equal(c.consensus.isStuck(GROUP), false)
})
