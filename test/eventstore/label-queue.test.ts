import t from 'tap'
import { LabelCheckQueue } from '../../src/eventstore/replica/removal/label-check-queue.js'

t.test("runs tasks one at a time, except that a closing replica's task starts immediately", async t => {
  const queue = new LabelCheckQueue()
  const begun: number[] = []
  const ends = new Map<number, () => void>()
  for (const group of [1, 2, 3, 4])
    queue.add(group, () => {
      begun.push(group)
      return new Promise(resolve => ends.set(group, resolve))
    })
  const finished: number[] = []
  const finishing = [1, 3].map(group => queue.finish(group).then(() => finished.push(group)))
  await new Promise(resolve => setImmediate(resolve))
  t.strictSame({ begun, finished }, { begun: [1, 3], finished: [] })
  for (const group of [1, 3]) ends.get(group)!()
  await Promise.all(finishing)
  const stopping = queue.stop()
  ends.get(2)!()
  await stopping
  t.strictSame(begun, [1, 3, 2])
})
