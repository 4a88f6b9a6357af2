import t from 'tap'
import { handOver } from './hand-over.js'

const ROUNDS = 3

t.setTimeout(300_000)
t.test('a leader that is shut down transfers its leadership, and no append fails', async t => {
  const { failed, failures, redirected, gapsMs } = await handOver(ROUNDS, 100)
  t.comment(`${gapsMs.map(Math.round).join(', ')} ms between two leaders, ${redirected} appends redirected`)
  t.equal(failed, 0, failures.join('; ') || 'every append was acknowledged')
  t.ok(redirected > 0, 'the leader changed under load')
})
