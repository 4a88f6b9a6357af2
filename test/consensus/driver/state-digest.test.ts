import t from 'tap'
import { RollbackCluster, texts } from './rollback-cluster.js'

const start = () => RollbackCluster.start(['PRIMARY', 'PRIMARY', 'PRIMARY'])

t.test(
  'a replica whose apply had a different effect reports it, even after later entries and a restart',
  async t => {
    const world = await start()
    const { a, b, c } = world.cluster
    b.machine.stateDigest = () => 1
    await world.write(['diverges'])
    b.machine.stateDigest = () => 0
    await world.write(texts('equal', 5))
    await world.cluster.advance(1500)
    t.type(b.status.stateDiffersAt, 'number')
    t.ok(b.consensus.metrics.digestMismatches > 0)
    t.equal(b.status.role, 'follower', 'the replica keeps running')
    t.strictSame([a.status.stateDiffersAt, c.status.stateDiffersAt], [undefined, undefined])
    t.ok(c.consensus.metrics.digestComparisons > 0)

    await world.compact(b)
    await world.restart(b)
    await world.cluster.until(() => b.status.stateDiffersAt !== undefined)
  }
)

t.test('a state transfer from the leader clears the mismatch', async t => {
  const world = await start()
  const { a, b } = world.cluster
  b.machine.stateDigest = () => 1
  await world.write(['diverges'])
  await world.cluster.until(() => b.status.stateDiffersAt !== undefined)
  world.cluster.network.isolate(b.name)
  await world.write(['missed'])
  await world.compact(a)
  world.cluster.network.heal()
  const { metrics } = b.consensus
  await world.cluster.until(() => metrics.snapshotsReceived === 1)
  const { digestComparisons } = metrics
  await world.cluster.until(() => metrics.digestComparisons > digestComparisons)
  t.equal(b.status.stateDiffersAt, undefined)
})

t.test(
  "a replica with a checkpoint from an older release adopts the leader's digest, and is compared from then on",
  async t => {
    const world = await start()
    const { a, b, c } = world.cluster
    for (const node of [a, b, c]) node.machine.stateDigest = () => 7
    await world.write(texts('old', 3))
    await world.compact(b)
    const { log, checkpoint } = world.copyOf(b)
    const { stateDigest: _, ...position } = checkpoint!.position
    await world.restart(b, { log, checkpoint: { ...checkpoint!, position } })
    await world.cluster.until(() => b.consensus.metrics.digestComparisons > 0, 30_000)
    t.equal(b.consensus.metrics.digestMismatches, 0)
    await world.write(['diverges'])
    await world.cluster.until(() => b.status.stateDiffersAt !== undefined)
  }
)
