import t from 'tap'
import { inBatches } from '../../../plugins/rest/actuator/in-batches.js'
import { coalesced, ManualClock } from '../../../src/kernel/index.js'

t.test('other work runs between batches, but the next collection waits for the previous one', async t => {
  const order: (number | string)[] = []
  let second: Promise<void> | undefined
  const work = async () => {
    setImmediate(() => order.push('other'))
    for await (const slice of inBatches(new Array(2500).keys())) {
      order.push(slice.length)
      second ??= round()
    }
  }
  const round = coalesced(new ManualClock(), work, { isSerial: true })
  await round()
  await second
  t.same(order, [1000, 'other', 1000, 500, 1000, 'other', 1000, 500])
})
