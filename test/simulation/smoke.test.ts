import t from 'tap'
import { simulate } from './simulate.js'

// A few fixed seeds at each level, so that `npm test` catches a change that breaks the simulator or a basic invariant.
const RUNS = { core: 10, node: 2, cluster: 1 }

for (const [level, seeds] of Object.entries(RUNS)) {
  t.test(`the first seeds at the ${level} level violate no invariant`, async t => {
    const output = await simulate('--level', level, '--seed', '1', '--seeds', String(seeds), '--quiet')
    t.match(output, new RegExp(`^${seeds} runs, .*; 0 failed\\n`))
  })
}
