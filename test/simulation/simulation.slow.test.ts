import t, { type Test } from 'tap'
import { hunt } from './mutants/hunt.js'
import { MUTANTS } from './mutants/mutants.js'
import { regressionSeeds } from './regression-seeds.js'
import { type Level, RunSet, runSeed, type SeedRequest } from './run-set.js'
import { reproCommand } from './shrink.js'

const IS_FULL = process.env.CI_FULL === '1'
/** The tests are bounded by seeds rather than by time, so that they are reproducible. */
const CORE_SEEDS = IS_FULL ? 1500 : 240
const NODE_SEEDS = IS_FULL ? 240 : 40
const DCB_SEEDS = IS_FULL ? 200 : 12
const CONTROL_SEEDS = IS_FULL ? 10 : 3
const CORE_STEPS = 600
const NODE_STEPS = 300
/** Fraction of the seeds that are chosen at random on each test run. */
const NEW_SHARE = 0.1
const NEWEST_SEED = 2 ** 31

t.test('the regression seeds violate no invariant', async t => {
  for (const { bug, ...request } of regressionSeeds()) {
    const { failure } = await runSeed(request)
    t.equal(failure, undefined, `${reproCommand(request)}: ${bug}`)
  }
})

t.test('the core violates no invariant under faults, and converges once they stop', t =>
  runMany(t, { level: 'core', seeds: CORE_SEEDS, steps: CORE_STEPS })
)

t.test('nodes violate no invariant under faults, and converge once they stop', t =>
  runMany(t, { level: 'node', seeds: NODE_SEEDS, steps: NODE_STEPS })
)

t.test('conditional appends have the same results as a full scan, even under faults', async t => {
  for (let seed = 1; seed <= DCB_SEEDS; seed++) {
    const request: SeedRequest = { level: 'node', seed, steps: NODE_STEPS, storage: 'dcb' }
    t.equal((await runSeed(request)).failure, undefined, reproCommand(request))
  }
})

t.test('two runs with the same seed are identical in every step', async t => {
  const requests: SeedRequest[] = [
    { level: 'core', seed: 11, steps: 300 },
    { level: 'core', seed: 12, steps: 300 },
    { level: 'core', seed: 13, steps: 300 },
    { level: 'node', seed: 21, steps: 150, storage: 'memory' },
    { level: 'node', seed: 22, steps: 150, storage: 'journal' },
    { level: 'node', seed: 23, steps: 150, storage: 'store' },
    { level: 'node', seed: 24, steps: 150, storage: 'dcb' }
  ]
  for (const request of requests) {
    const first = await runSeed(request)
    const second = await runSeed(request)
    t.equal(first.hash, second.hash, reproCommand(request))
  }
  t.not((await runSeed(requests[0]!)).hash, (await runSeed(requests[1]!)).hash)
})

t.test('the simulator catches injected bugs in the driver, the journal and checkpointing', async t => {
  for (const mutant of MUTANTS) {
    const { foundBySeed, message } = await hunt(mutant, { seeds: 30, steps: 250 })
    t.not(foundBySeed, undefined, `${mutant.name}: ${mutant.description}: ${message}`)
  }
})

t.test('a mutant that needs a fault class is not caught when that class is disabled', async t => {
  for (const mutant of MUTANTS) {
    if (mutant.requiredFault === undefined) continue
    const { message, foundBySeed } = await hunt(mutant, {
      seeds: CONTROL_SEEDS,
      steps: 250,
      without: [mutant.requiredFault]
    })
    t.equal(foundBySeed, undefined, `${mutant.name} without ${mutant.requiredFault}: ${message}`)
  }
})

interface ManyRuns {
  readonly level: Level
  readonly seeds: number
  readonly steps: number
}

async function runMany(t: Test, { level, seeds, steps }: ManyRuns): Promise<void> {
  const set = new RunSet()
  const fixed = Math.floor(seeds * (1 - NEW_SHARE))
  const newFrom = Math.floor(process.hrtime()[1] % NEWEST_SEED)
  for (let i = 1; i <= seeds; i++) {
    const request = { level, steps, seed: i <= fixed ? i : newFrom + i }
    const { failure } = await set.run(request)
    if (failure !== undefined)
      t.fail(`${reproCommand(request)}: ${failure instanceof Error ? failure.message : failure}`)
  }
  t.same(set.tooFew, [], 'every kind of event occurred often enough')
  t.comment(`${set.runs} runs, ${set.steps} steps: ${JSON.stringify(set.totals)}`)
}
