import { setTimeout as pause } from 'node:timers/promises'
import t from 'tap'
import type { Fault, FaultContext } from './faults.js'
import { Namespaces } from './namespaces.js'
import { RaftProcesses } from './raft-processes.js'
import { runNemesis } from './run-nemesis.js'

const NODES = 3
const IS_FULL = process.env.CI_FULL === '1'
/** The short form injects each fault once, for a little longer than the longest election timeout. */
const { load, faultMsMin, faultMsMax, operationsMin } = IS_FULL
  ? { load: { minutes: 10 }, faultMsMin: 500, faultMsMax: 7500, operationsMin: 3000 }
  : { load: { pauseMs: 100 }, faultMsMin: 2600, faultMsMax: 3500, operationsMin: 150 }
const seed = Number(process.env.NEMESIS_SEED ?? Date.now() % 1_000_000)

t.setTimeout(15 * 60_000)
t.test(
  'networks that exist concurrently have different addresses',
  { skip: Namespaces.unavailableReason() ?? false },
  async t => {
    const [one, other] = [Namespaces.create(1), Namespaces.create(1)]
    t.teardown(() => [one, other].map(network => network.remove()))
    t.not(one.address(0), other.address(0))
  }
)
t.test(
  'three processes stay consistent while packets between their machines are dropped',
  { skip: Namespaces.unavailableReason() ?? false },
  async t => {
    t.comment(`seed ${seed}; repeat with NEMESIS_SEED=${seed}`)
    const network = Namespaces.create(NODES)
    t.teardown(() => network.remove())
    const machines = network.names.map((_, i) => ({ host: network.address(i), prefix: network.prefix(i) }))
    const processes = await RaftProcesses.start({ machines })
    t.teardown(() => processes.remove())
    const faults = cutsOf(network)
    const options = { ...load, seed, faults, log: (line: string) => t.comment(line) }
    const report = await runNemesis(processes, options).catch(error => {
      t.comment(processes.outputs())
      throw error
    })
    t.comment(JSON.stringify(report, null, 2))
    const { longestGapMs, operations } = report.contexts.default!
    t.ok(longestGapMs < 30_000, `the longest gap between acknowledgements was ${longestGapMs} ms`)
    t.notMatch(
      Object.keys(operations).join(),
      /AXONIQ-(0001|9000)/,
      'no client got an internal error or a corruption error'
    )
    const acknowledged = Object.entries(operations).reduce(
      (sum, [name, count]) => sum + (name.endsWith(': ok') ? count : 0),
      0
    )
    t.ok(acknowledged > operationsMin, `${acknowledged} operations were acknowledged`)
    t.strictSame(
      Object.keys(report.faults).sort(),
      Object.keys(faults).sort(),
      'every kind of partition occurred'
    )
  }
)

function cutsOf(network: Namespaces): Readonly<Record<string, Fault>> {
  const during = async (context: FaultContext, cuts: readonly (readonly [number, number])[]) => {
    for (const [one, other] of cuts) network.cut(one, other)
    await pause(faultMs(context))
    for (const [one, other] of cuts) network.heal(one, other)
  }
  return {
    'isolate the leader': async context => {
      const leader = await leaderOf(context)
      await during(
        context,
        [0, 1, 2].filter(node => node !== leader).map(node => [leader, node] as const)
      )
      return String(leader)
    },
    'isolate a follower': async context => {
      const follower = ((await leaderOf(context)) + 1) % NODES
      await during(
        context,
        [0, 1, 2].filter(node => node !== follower).map(node => [follower, node] as const)
      )
      return String(follower)
    },
    'cut the leader off from one follower': async context => {
      const leader = await leaderOf(context)
      const other = (leader + 1 + context.random.below(2)) % NODES
      await during(context, [[leader, other]])
      return `${leader} | ${other}`
    },
    'isolate every node': async context => {
      await during(context, [
        [0, 1],
        [1, 2],
        [0, 2]
      ])
      return 'all'
    },
    "take the leader's network link down": async context => {
      const leader = await leaderOf(context)
      network.setLink(leader, 'down')
      await pause(faultMs(context))
      network.setLink(leader, 'up')
      return String(leader)
    }
  }
}

function faultMs({ random }: FaultContext): number {
  return faultMsMin + random.below(faultMsMax - faultMsMin)
}

async function leaderOf({ processes, random }: FaultContext): Promise<number> {
  const leader = await processes.findLeader()
  return leader === undefined ? random.below(NODES) : processes.nodes.indexOf(leader)
}
