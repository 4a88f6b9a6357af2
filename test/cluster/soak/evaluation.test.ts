import t from 'tap'
import {
  evaluateIntervals,
  evaluateLatency,
  type Interval,
  type Percentiles,
  percentilesOf,
  quantile
} from './evaluation.js'

const MiB = 2 ** 20
const USUAL = { p50: 5, p90: 10, p99: 20 }
const LOAD = {
  succeeded: 495,
  failed: 5,
  latencyMs: { append: USUAL, read: USUAL, replay: USUAL, message: USUAL }
}
const STEADY: Interval = {
  recovery: LOAD,
  steady: LOAD,
  usage: { a: { pid: 1, residentBytes: 100 * MiB, cacheGrowthBytes: 0, descriptors: 100 } },
  counters: {}
}

const readingIn = (read: Percentiles) => ({ ...LOAD, latencyMs: { ...LOAD.latencyMs, read } })
const endingWith = (last: Partial<Interval>) => evaluateIntervals([STEADY, STEADY, { ...STEADY, ...last }])
const using = (mebibytes: number, descriptors: number, pid = 1) => ({
  usage: { a: { pid, residentBytes: mebibytes * MiB, cacheGrowthBytes: 0, descriptors } }
})

t.test('memory and descriptors may grow by 20 %, and no more', async t => {
  t.same(endingWith(using(120, 120)), [])
  t.same(endingWith(using(121, 50)), ['a MiB went from 100 to 121'])
  t.same(endingWith(using(50, 121)), ['a fds went from 100 to 121'])
})

t.test('p50 and p90 may be 20 % higher than on a fresh cluster, and p99 50 %', async t => {
  t.same(evaluateLatency(LOAD, readingIn({ p50: 6, p90: 12, p99: 30 })), [])
  t.same(evaluateLatency(LOAD, readingIn({ p50: 6.1, p90: 12.1, p99: 30.1 })), [
    'read p50 went from 5 to 6.1',
    'read p90 went from 10 to 12.1',
    'read p99 went from 20 to 30.1'
  ])
})

t.test('the comparison fails if more than 1 % of the operations on either cluster fail', async t => {
  const failing = { ...LOAD, failed: 6 }
  t.same(evaluateLatency(failing, LOAD), ['6 of 501 operations failed on the fresh cluster'])
  t.same(evaluateLatency(LOAD, failing), ['6 of 501 operations failed on the aged cluster'])
})

t.test('the last interval is compared with the second, and memory by the peak of two intervals', async t => {
  const [low, high] = [using(10, 10), using(500, 500)].map(usage => ({ ...STEADY, ...usage }))
  t.same(evaluateIntervals([low!, STEADY, high!, STEADY, STEADY]), [])
  t.same(evaluateIntervals([STEADY, low!, STEADY, STEADY]), ['a fds went from 10 to 100'])
  t.same(evaluateIntervals([STEADY, STEADY, high!, STEADY]), ['a MiB went from 100 to 500'])
})

t.test('the memory of a restarted node is that of its current process', async t => {
  const [old, restarted] = [using(500, 100, 2), using(121, 100, 3)].map(usage => ({ ...STEADY, ...usage }))
  t.same(evaluateIntervals([STEADY, STEADY, old!, restarted!]), ['a MiB went from 100 to 121'])
})

t.test('a run fails if more than 1 % of the operations of any interval fail', async t => {
  t.same(evaluateIntervals([{ ...STEADY, recovery: { ...LOAD, failed: 6 } }, STEADY, STEADY]), [
    '11 of 1001 operations failed in interval 1'
  ])
})

t.test('a run without measurements does not pass', async t => {
  t.equal(evaluateIntervals([STEADY, STEADY]).length, 1)
  const nothing = { ...LOAD, succeeded: 0, failed: 0 }
  t.equal(endingWith({ recovery: nothing, steady: nothing }).length, 2)
  t.equal(endingWith({ usage: {} }).length, 2)
  t.same(evaluateIntervals([STEADY, STEADY, { ...STEADY, usage: {} }, STEADY]), [
    'a MiB went from 100 to NaN'
  ])
  const noReads = readingIn(percentilesOf([]))
  t.equal(evaluateLatency(LOAD, noReads).length, 3)
  t.equal(evaluateLatency(noReads, LOAD).length, 3)
})

t.test('a run fails if background work has stopped', async t => {
  const counting = (backups: number) => ({ ...STEADY, counters: { backups } })
  t.same(evaluateIntervals([1, 2, 3].map(counting)), [])
  t.same(evaluateIntervals([1, 2, 2].map(counting)), ['there were no backups after interval 2'])
})

t.test('a run fails if the client has not kept up its rate', async t => {
  t.same(endingWith({ steady: { ...LOAD, succeeded: 413, failed: 0 } }), [])
  t.same(endingWith({ steady: { ...LOAD, succeeded: 412, failed: 0 } }), [
    'the load fell from 495 to 412 operations'
  ])
})

t.test('a quantile is the value at its nearest rank', async t => {
  const descending = Array.from({ length: 200 }, (_, i) => 200 - i)
  t.same(percentilesOf(descending), { p50: 100, p90: 180, p99: 198 })
  t.equal(quantile([7], 0.99), 7)
})
