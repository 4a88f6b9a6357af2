import t from 'tap'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { RefusalLog } from '../../src/peers/index.js'

t.test('logs at most 100 callers, and makes room once they have been quiet for ten minutes', async t => {
  let lines = 0
  const clock = new ManualClock()
  const log = new RefusalLog({ ...silentLogger, warn: () => void lines++ }, clock, 'rejected')
  for (let i = 0; i < 150; i++) log.refused(`caller-${i}`, {})
  t.equal(lines, 100)
  clock.advance(10 * 60_000 - 1)
  log.refused('caller-0', {})
  log.refused('late', {})
  t.equal(lines, 100)
  clock.advance(1)
  log.refused('late', {})
  t.equal(lines, 101)
  log.refused('caller-0', {})
  t.equal(lines, 101, 'a caller that is still being rejected is remembered')
})
