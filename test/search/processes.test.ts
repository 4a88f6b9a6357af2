import { ChildProcess } from 'node:child_process'
import t from 'tap'
import { Evaluator } from '../../plugins/search/evaluator.js'
import { type SearchLimits, SearchManager } from '../../plugins/search/search-manager.js'
import { ManualClock } from '../../src/kernel/index.js'

const LIMITS = { concurrentMax: 2, heapBytesMax: 2 ** 26, stepTimeoutMs: 1000 } as SearchLimits

t.test('does not signal a process that failed to spawn, because the signal would reach the node', async t => {
  const signals = t.capture(ChildProcess.prototype, 'kill')
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const evaluator = new Evaluator(LIMITS)
  evaluator.kill()
  t.equal(signals().length, 0)
  await t.rejects(evaluator.run('take', 1), /search process failed/)
})

t.test('limits process spawns per second when a client repeatedly cancels and restarts a search', async t => {
  const clock = new ManualClock()
  const searches = new SearchManager(LIMITS, clock)
  const beginAndCancel = () => {
    const search = { waitingRows: 0, end() {} }
    searches
      .admit(search)
      .run('take', 1)
      .catch(() => {})
    searches.release(search)
  }
  for (let i = 0; i < 10; i++) beginAndCancel()
  t.throws(beginAndCancel, { code: 'AXONIQ-1900' })
  clock.advance(1000)
  beginAndCancel()
  t.has(searches.counts, { started: 11, refused: 1 })
})

t.test('one caller cannot take all search slots, unless callers cannot be distinguished', async t => {
  // No process is spawned; the searches are only counted.
  t.intercept(process, 'execPath', { value: '/nowhere' })
  const searches = new SearchManager(
    { ...LIMITS, concurrentMax: 4, concurrentPerCallerMax: 1 },
    new ManualClock()
  )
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

t.test('reuses an evaluator for the next search, and stops it after one idle minute', async t => {
  const clock = new ManualClock()
  const searches = new SearchManager(LIMITS, clock)
  const search = { waitingRows: 0, end() {} }
  const evaluator = searches.admit(search)
  searches.release(search)
  t.equal(searches.admit(search), evaluator)
  searches.release(search)
  clock.advance(60_000)
  await t.rejects(evaluator.run('take', 1), /search process failed/)
})
