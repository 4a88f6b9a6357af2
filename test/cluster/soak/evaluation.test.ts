import t from 'tap'
import { evaluate, type Interval, quantile } from './evaluation.js'

const MiB = 2 ** 20
const LOAD = { succeeded: 495, failed: 5, p99Ms: { append: 10, read: 5, replay: 50, message: 2 } }
const STEADY: Interval = {
  recovery: LOAD,
  steady: LOAD,
  usage: { a: { pid: 1, residentBytes: 100 * MiB, descriptors: 100 } },
  counters: {}
}

const taking = (p99Ms: Partial<typeof LOAD.p99Ms>) => ({ ...LOAD, p99Ms: { ...LOAD.p99Ms, ...p99Ms } })
const endingWith = (last: Partial<Interval>) => evaluate([STEADY, STEADY, { ...STEADY, ...last }])
const using = (mebibytes: number, descriptors: number, pid = 1) => ({
  usage: { a: { pid, residentBytes: mebibytes * MiB, descriptors } }
})

t.test('memory, descriptors and each p99 may grow by 20 %, and no more', async t => {
  t.same(endingWith({ ...using(120, 120), steady: taking({ read: 6 }) }), [])
  t.same(endingWith(using(121, 50)), ['a MiB went from 100 to 121'])
  t.same(endingWith(using(50, 121)), ['a fds went from 100 to 121'])
  t.same(endingWith({ steady: taking({ read: 6.1 }) }), ['read p99 went from 5 to 6.1'])
  t.same(endingWith({ recovery: taking({ read: 500 }) }), [])
})

t.test('the last interval is compared with the second, and memory by the peak of two intervals', async t => {
  const [low, high] = [using(10, 10), using(500, 500)].map(usage => ({ ...STEADY, ...usage }))
  t.same(evaluate([low!, STEADY, high!, STEADY, STEADY]), [])
  t.same(evaluate([STEADY, low!, STEADY, STEADY]), ['a fds went from 10 to 100'])
  t.same(evaluate([STEADY, STEADY, high!, STEADY]), ['a MiB went from 100 to 500'])
})

t.test('the memory of a restarted node is that of its current process', async t => {
  const [old, restarted] = [using(500, 100, 2), using(121, 100, 3)].map(usage => ({ ...STEADY, ...usage }))
  t.same(evaluate([STEADY, STEADY, old!, restarted!]), ['a MiB went from 100 to 121'])
})

t.test('a run fails if more than 1 % of the operations of any interval fail', async t => {
  t.same(evaluate([{ ...STEADY, recovery: { ...LOAD, failed: 6 } }, STEADY, STEADY]), [
    '11 of 1001 operations failed in interval 1'
  ])
})

t.test('a run without measurements does not pass', async t => {
  t.equal(evaluate([STEADY, STEADY]).length, 1)
  const nothing = { ...LOAD, succeeded: 0, failed: 0 }
  t.equal(endingWith({ recovery: nothing, steady: nothing }).length, 2)
  t.equal(endingWith({ usage: {} }).length, 2)
  t.same(evaluate([STEADY, STEADY, { ...STEADY, usage: {} }, STEADY]), ['a MiB went from 100 to NaN'])
  t.same(endingWith({ steady: taking({ append: quantile([], 0.99) }) }), ['append p99 went from 10 to NaN'])
})

t.test('a run fails if background work has stopped', async t => {
  const counting = (backups: number) => ({ ...STEADY, counters: { backups } })
  t.same(evaluate([1, 2, 3].map(counting)), [])
  t.same(evaluate([1, 2, 2].map(counting)), ['there were no backups after interval 2'])
})

t.test('a run fails if the client has not kept up its rate', async t => {
  t.same(endingWith({ steady: { ...LOAD, succeeded: 413, failed: 0 } }), [])
  t.same(endingWith({ steady: { ...LOAD, succeeded: 412, failed: 0 } }), [
    'the load fell from 495 to 412 operations'
  ])
})

t.test('a quantile is the value at its nearest rank', async t => {
  const descending = Array.from({ length: 200 }, (_, i) => 200 - i)
  t.same([quantile(descending, 0.99), quantile(descending, 0.5), quantile([7], 0.99)], [198, 100, 7])
})
