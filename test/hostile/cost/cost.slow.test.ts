import t from 'tap'
import { Random } from '../support/random.js'
import { isFullRun } from '../support/server-monitor.js'
import { MIB } from './attack.js'
import { fuzzCosts } from './fuzzer.js'

const SHORT_FORM = { memoryBytesMax: 32 * MIB, shares: { cheap: 1, request: 0.05, flood: 0.02 } }
const LONG_FORM = { memoryBytesMax: 400 * MIB, shares: { cheap: 1, request: 1, flood: 1 } }

await t.test(
  'no method or route lets one tenant exhaust the node',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async t => {
    // The short form always takes the same sample. Otherwise a change could fail because of a cost that it did not introduce.
    const random = isFullRun || process.env.HOSTILE_SEED ? Random.seeded() : new Random(1)
    t.comment(`HOSTILE_SEED=${random.seed}`)
    const { targets, attacks, bystanderRounds, findings } = await fuzzCosts({
      ...(isFullRun ? LONG_FORM : SHORT_FORM),
      random
    })
    t.comment(`${attacks} attacks on ${targets} methods and routes`)
    t.same(findings, [], 'no bound is exceeded')
    t.ok(targets > 200, 'the methods and routes were discovered')
    t.ok(bystanderRounds > 0, 'the other tenant was served')
  }
)
