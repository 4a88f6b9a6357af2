import t from 'tap'
import { simulate } from '../simulate.js'

/** `.ci/run seeds` is the long form, with different seeds every day. */
const SEEDS = 20

t.setTimeout(3_600_000)

t.test('clusters violate no invariant under faults and changes, and converge afterwards', async t => {
  t.match(
    await simulate('--level', 'cluster', '--seeds', String(SEEDS), '--quiet'),
    /^\d+ runs, .*; 0 failed\n$/
  )
})

t.test('no write bypasses an active plugin, despite partitions and a node that lacks it', async t => {
  const seeds = String(SEEDS / 4)
  t.match(
    await simulate('--level', 'cluster', '--seeds', seeds, '--with', 'plugins,partition', '--quiet'),
    /^\d+ runs, .*; 0 failed\n$/
  )
})

t.test('nodes that change their role in all contexts lose no event, and the cluster converges', async t => {
  const seeds = String(SEEDS / 10)
  t.match(
    await simulate('--level', 'cluster', '--seeds', seeds, '--with', 'nodeRoles,contexts', '--quiet'),
    /^\d+ runs, .*; 0 failed\n$/
  )
})

t.test('an operator who exports before purging loses no event that a recovery has abandoned', async t => {
  const seeds = String(SEEDS / 10)
  t.match(
    await simulate('--level', 'cluster', '--seeds', seeds, '--with', 'lostPrimary,contexts', '--quiet'),
    /^\d+ runs, .*; 0 failed\n$/
  )
})

t.test('a seed always produces the same trace, regardless of what ran before it', async t => {
  const traceOfLast = async (first: number, seeds: number) => {
    const output = await simulate(
      '--level',
      'cluster',
      '--seed',
      String(first),
      '--seeds',
      String(seeds),
      '--trace',
      '--with',
      'transformations,tiering,crash,streams'
    )
    return output.slice(output.indexOf('{"seed":2,'), output.lastIndexOf(`\n${seeds} runs`))
  }
  const trace = await traceOfLast(2, 1)
  t.match(trace, /operator: done.*the faults stop.*cluster seed 2: [0-9a-f]{16}$/s)
  t.equal(await traceOfLast(1, 2), trace)
})
