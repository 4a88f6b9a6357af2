import t from 'tap'
import { sharedRounds } from '../../../plugins/rest/actuator/shared-rounds.js'
import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'

t.test('other work runs between slices, but the next round waits for the previous one', async t => {
  const order: string[] = []
  let second: Promise<unknown> | undefined
  const round = sharedRounds<void, unknown>(async () => {
    order.push('start')
    setImmediate(() => order.push('other'))
    await yieldToEventLoop(systemClock)
    second ??= round('key', () => order.push('second'))
    await yieldToEventLoop(systemClock)
    order.push('end')
  })
  await round('key', () => order.push('first'))
  await second
  t.same(order, ['start', 'other', 'end', 'first', 'start', 'other', 'end', 'second'])
})

t.test('concurrent requests share one collection, and those with the same key one response', async t => {
  let collections = 0
  let responses = 0
  const round = sharedRounds<number, string>(async () => ++collections)
  const ask = (key: string) => round(key, data => `${key} ${data} ${++responses}`)
  t.same(await Promise.all(['a', 'b', 'a'].map(ask)), ['a 1 1', 'b 1 2', 'a 1 1'])
})
