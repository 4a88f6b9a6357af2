import { setImmediate as endOfIteration } from 'node:timers/promises'
import t from 'tap'
import { FlushScheduler } from '../../../plugins/grpc/built-in/flush-scheduler.js'

/** Relays a burst of messages to some connections in rotation, and returns the number of messages in each write. */
async function relay(scheduler: FlushScheduler, messages: number, receivers: number): Promise<number[]> {
  const writes: number[] = []
  const connections = Array.from({ length: receivers }, () => ({
    buffered: 0,
    flush() {
      writes.push(this.buffered)
      this.buffered = 0
    }
  }))
  const { rounds } = scheduler
  for (let i = 0; i < messages; i++) {
    scheduler.countMessage()
    const connection = connections[i % receivers]!
    if (connection.buffered++ === 0) scheduler.add(connection)
  }
  if (scheduler.rounds !== rounds)
    throw new Error('an early flush has ended the round, which hides bulk input')
  await endOfIteration()
  return writes
}

t.test('each long burst is flushed early once, but only if that makes large writes', async t => {
  const scheduler = new FlushScheduler()
  t.same(await relay(scheduler, 32, 1), [32])
  t.same(await relay(scheduler, 100, 1), [32, 68])
  t.same(await relay(scheduler, 100, 2), [32, 32, 18, 18])
  t.same(await relay(scheduler, 100, 10), Array(10).fill(10))
})

t.test('early flushes pause while bursts are very long', async t => {
  const scheduler = new FlushScheduler()
  await relay(scheduler, 200, 1)
  t.same(await relay(scheduler, 200, 1), [200])
  for (let round = 0; round < 16; round++) await relay(scheduler, 1, 1)
  t.same(await relay(scheduler, 64, 1), [32, 32])
})
