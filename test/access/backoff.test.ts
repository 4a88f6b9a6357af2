import t from 'tap'
import { LoginBackoff, PasswordSprayBackoff } from '../../src/access/login-throttle.js'
import { ManualClock } from '../../src/kernel/index.js'

t.test('doubles the delay with each further failure', async t => {
  const clock = new ManualClock()
  const attempts = new LoginBackoff(clock)
  for (let i = 0; i < 5; i++) attempts.failed('from a')
  t.equal(attempts.waitMs('from a'), 0, 'the first five failures incur no delay')
  attempts.failed('from a')
  t.equal(attempts.waitMs('from a'), 1000)
  t.equal(attempts.waitMs('from b'), 0, 'other callers are not delayed')
  clock.advance(1000)
  t.equal(attempts.waitMs('from a'), 0)
  attempts.failed('from a')
  t.equal(attempts.waitMs('from a'), 2000)
  for (let i = 0; i < 20; i++) attempts.failed('from a')
  t.equal(attempts.waitMs('from a'), 60_000, 'the delay is capped at one minute')
  attempts.succeeded('from a')
  t.equal(attempts.waitMs('from a'), 0)
})

t.test('tracks at most 10,000 keys, and expires them', async t => {
  const clock = new ManualClock()
  const attempts = new LoginBackoff(clock)
  for (const key of ['oldest', 'next']) for (let i = 0; i < 6; i++) attempts.failed(key)
  const waits = () => [attempts.waitMs('oldest'), attempts.waitMs('next')]
  for (let i = 0; i < 9_998; i++) attempts.failed(`from ${i}`)
  t.same(waits(), [1000, 1000])
  attempts.failed('one too many')
  t.same(waits(), [0, 1000])
  clock.advance(16 * 60_000)
  attempts.failed('next')
  t.equal(attempts.waitMs('next'), 0, 'its earlier failures have expired')
})

t.test('names that fail repeatedly share one backoff, which does not delay other names', async t => {
  const clock = new ManualClock()
  const names = new PasswordSprayBackoff(clock)
  for (let i = 0; i < 20; i++) names.failed('proxy', `user-${i}`)
  names.succeeded('proxy', 'ann')
  t.equal(names.waitMs('proxy', 'bob'), 60_000, "another user's successful login does not reset the backoff")
  t.equal(names.waitMs('elsewhere', 'bob'), 0)
  clock.advance(60_000)
  names.failed('proxy', 'user-19')
  t.same([names.waitMs('proxy', 'user-18'), names.waitMs('proxy', 'bob')], [60_000, 0])
  for (let i = 0; i < 20; i++) names.succeeded('proxy', `user-${i}`)
  t.equal(names.waitMs('proxy', 'user-18'), 0, 'names that later log in successfully no longer count')
})

t.test('tracks at most 10,000 networks, and expires them', async t => {
  const clock = new ManualClock()
  const names = new PasswordSprayBackoff(clock)
  for (const network of ['oldest', 'next']) for (let i = 0; i < 6; i++) names.failed(network, `user-${i}`)
  const waits = () => [names.waitMs('oldest', 'ann'), names.waitMs('next', 'ann')]
  for (let i = 0; i < 9_998; i++) names.failed(`network ${i}`, 'ann')
  t.same(waits(), [1000, 1000])
  names.failed('one too many', 'ann')
  t.same(waits(), [0, 1000])
  clock.advance(16 * 60_000)
  names.failed('next', 'ann')
  t.equal(names.waitMs('next', 'ann'), 0, 'its earlier failures have expired')
})
