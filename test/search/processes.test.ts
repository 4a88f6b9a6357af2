import { ChildProcess } from 'node:child_process'
import t from 'tap'
import { Evaluator } from '../../plugins/search/evaluator.js'
import { Searches, type SearchLimits } from '../../plugins/search/searches.js'
import { ManualClock } from '../../src/kernel/index.js'

const LIMITS = { concurrentMax: 2, heapBytesMax: 2 ** 26, stepTimeoutMs: 1000 } as SearchLimits

t.test('a process that could not start gets no signal, because that would hit the node', async t => {
  const signals = t.capture(ChildProcess.prototype, 'kill')
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const evaluator = new Evaluator(LIMITS)
  evaluator.kill()
  t.equal(signals().length, 0)
  await t.rejects(evaluator.ask('take', 1), /process of the search has failed/)
})

t.test('a caller that cancels and repeats its search starts only a few processes each second', async t => {
  const clock = new ManualClock()
  const searches = new Searches(LIMITS, clock)
  const beginAndCancel = () => {
    const search = { waitingRows: 0, end() {} }
    searches
      .admit(search)
      .ask('take', 1)
      .catch(() => {})
    searches.release(search)
  }
  for (let i = 0; i < 10; i++) beginAndCancel()
  t.throws(beginAndCancel, { code: 'AXONIQ-1900' })
  clock.advance(1000)
  beginAndCancel()
  t.has(searches.counts, { started: 11, refused: 1 })
})
