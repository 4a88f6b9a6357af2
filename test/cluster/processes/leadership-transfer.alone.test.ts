import t from 'tap'
import { handOver } from './hand-over.js'

const [ROUNDS, LOAD_MS] = process.env.CI_FULL === '1' ? [3, 1500] : [1, 500]

t.setTimeout(300_000)
t.test('a leader that is shut down transfers its leadership, and no append fails', async t => {
  const { failed, failures, redirected, gapsMs } = await handOver(ROUNDS, 100, LOAD_MS)
  t.comment(`${gapsMs.map(Math.round).join(', ')} ms between two leaders, ${redirected} appends redirected`)
  t.equal(failed, 0, failures.join('; ') || 'every append was acknowledged')
  t.ok(redirected > 0, 'the leader changed under load')
})
