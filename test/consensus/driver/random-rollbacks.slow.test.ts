import t from 'tap'
import type { GroupRole } from '../../../src/consensus/index.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { type DiskCopy, RollbackCluster, texts } from './rollback-cluster.js'
import { outcome, type TestNode } from './test-cluster.js'

const SEEDS = 20
const STEPS = 40
const LAYOUTS: readonly (readonly GroupRole[])[] = [
  ['PRIMARY', 'PASSIVE_BACKUP', 'SECONDARY'],
  ['PRIMARY', 'ACTIVE_BACKUP', 'ACTIVE_BACKUP'],
  ['PRIMARY', 'PRIMARY', 'PRIMARY'],
  ['PRIMARY', 'PRIMARY', 'PRIMARY', 'PASSIVE_BACKUP']
]

/** Runs random writes, crashes, checkpoints and rollbacks. Throws if a node loses an applied entry, except through its own rollback. */
async function run(seed: number, hasRollbacks: boolean): Promise<{ readonly forks: number }> {
  const random = new SeededRandom(seed)
  const world = await RollbackCluster.start(LAYOUTS[seed % LAYOUTS.length]!)
  const { cluster } = world
  const copies = new Map<TestNode, DiskCopy>(cluster.nodes.map(node => [node, world.copyOf(node)]))
  const seen = new Map<TestNode, readonly string[]>()
  const check = () => {
    for (const node of cluster.nodes.filter(({ isUp }) => isUp)) {
      const { applied } = node.machine
      const lost = seen.get(node)?.find((text, i) => applied[i] !== text)
      if (lost !== undefined) throw new Error(`seed ${seed}: ${node.name} has lost ${lost}`)
      seen.set(node, [...applied])
      const { failure, fork } = node.status
      if (failure !== undefined && fork === undefined) throw new Error(`seed ${seed}: ${failure}`)
      if (fork !== undefined && !hasRollbacks) throw new Error(`seed ${seed}: ${node.name} reports a fork`)
    }
  }
  for (let step = 0; step < STEPS; step++) {
    const node = cluster.nodes[random.below(cluster.nodes.length)]!
    const action = random.below(10)
    if (action < 3 && cluster.leader !== undefined) await world.write(texts(`${step}.`, 1 + random.below(6)))
    else if (action < 4) await cluster.advance(2500)
    else if (!node.isUp) await world.restart(node)
    else if (action < 6) cluster.crash(node)
    else if (action < 8) await world.compact(node)
    else if (action < 9) copies.set(node, world.copyOf(node))
    else if (hasRollbacks) {
      seen.delete(node)
      await world.restart(node, copies.get(node))
    }
    check()
  }
  for (const node of cluster.nodes) if (!node.isUp) await world.restart(node)
  await cluster.advance(8000)
  if (cluster.leader !== undefined) void outcome(cluster.propose(cluster.leader, 'last'))
  await cluster.advance(3000)
  check()
  const running = cluster.nodes.filter(({ status }) => status.fork === undefined)
  const forks = cluster.nodes.length - running.length
  const histories = new Set(running.map(({ machine }) => machine.applied.join()))
  if (histories.size > 1 && (forks === 0 || cluster.leader?.machine.applied.at(-1) === 'last'))
    throw new Error(`seed ${seed}: members differ without a report: ${[...histories].join(' | ')}`)
  cluster.close()
  return { forks }
}

let forks = 0
for (let seed = 1; seed <= SEEDS; seed++) {
  t.test(
    `seed ${seed}: a rollback never makes another node lose an entry, and members either agree or report a fork`,
    async t => {
      forks += (await run(seed, true)).forks
      if (seed % 3 === 0) t.equal((await run(seed, false)).forks, 0, 'no fork is reported without rollbacks')
    }
  )
}

t.test('the seeds cause forks', async t => {
  t.ok(forks >= SEEDS / 4, `${forks} members reported a fork`)
})
