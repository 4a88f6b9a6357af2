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

t.test('one caller cannot take all places, unless callers cannot be told apart', async t => {
  // No process starts, because the searches are only counted.
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const searches = new Searches({ ...LIMITS, concurrentMax: 4, concurrentPerCallerMax: 1 }, new ManualClock())
  const begin = (caller?: string) => {
    const search = { caller, waitingRows: 0, end() {} }
    searches.admit(search)
    return search
  }
  const first = begin('ann')
  t.throws(() => begin('ann'), { code: 'AXONIQ-1900', message: /concurrent-per-caller-max/ })
  searches.release(first)
  for (const caller of ['ann', 'bob', undefined, undefined]) begin(caller)
  t.has(searches.counts, { started: 5, refused: 1 })
})

t.test('the process of a search serves the next one, and ends after a minute without one', async t => {
  const clock = new ManualClock()
  const searches = new Searches(LIMITS, clock)
  const search = { waitingRows: 0, end() {} }
  const evaluator = searches.admit(search)
  searches.release(search)
  t.equal(searches.admit(search), evaluator)
  searches.release(search)
  clock.advance(60_000)
  await t.rejects(evaluator.ask('take', 1), /process of the search has failed/)
})
