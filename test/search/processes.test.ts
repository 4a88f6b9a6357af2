import { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getPriority } from 'node:os'
import t from 'tap'
import { Evaluator } from '../../plugins/search/evaluator.js'
import { PooledEventSelector } from '../../plugins/search/pooled-event-selector.js'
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

t.test('an evaluator in the background has a lower priority, and is not reused', async t => {
  let child: ChildProcess | undefined
  const onSpawn = (message: unknown) => {
    child = (message as { process: ChildProcess }).process
  }
  subscribe('child_process', onSpawn)
  t.teardown(() => unsubscribe('child_process', onSpawn))
  const evaluator = new Evaluator(LIMITS)
  t.teardown(() => evaluator.kill())
  evaluator.moveToBackground()
  t.equal(getPriority(child!.pid!), Math.max(10, getPriority()))
  t.notOk(evaluator.isReusable)
})

t.test(
  'the evaluator of persistent streams stops after one idle minute, and none starts after shutdown',
  async t => {
    const clock = new ManualClock()
    const selector = new PooledEventSelector({ ...LIMITS, evaluatorsMax: 1, stepTimeoutMs: 60_000 }, clock)
    t.teardown(() => selector.stop())
    const validate = () => selector.select({ filter: '', paths: [] }, { firstToken: 0, events: [] })
    const evaluators = () =>
      [...selector.measurements()].find(({ name }) => name.endsWith('evaluators'))?.value
    await validate()
    clock.advance(59_999)
    t.equal(evaluators(), 1)
    clock.advance(1)
    t.equal(evaluators(), 0)
    selector.stop()
    await t.rejects(validate(), { code: 'AXONIQ-1500' })
  }
)

t.test('no search starts after shutdown', async t => {
  const searches = new SearchManager(LIMITS, new ManualClock())
  searches.stop()
  t.throws(() => searches.admit({ waitingRows: 0, end() {} }), { code: 'AXONIQ-1500' })
})
