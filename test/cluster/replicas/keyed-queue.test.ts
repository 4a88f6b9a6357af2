import t from 'tap'
import { KeyedQueue } from '../../../src/cluster/replicas/keyed-queue.js'
import { Gate } from '../memory/gate.js'
import { until } from '../memory/memory-nodes.js'

t.test('a key that hangs holds up no other, and gets one more run however often it is asked for', async t => {
  const gate = new Gate()
  const runs: string[] = []
  const queue = new KeyedQueue(2, async key => {
    runs.push(key)
    if (key === 'slow') await gate.opened
  })
  const waiting = Array.from({ length: 100 }, () => queue.run('slow'))
  await Promise.all([queue.run('a'), queue.run('b')])
  t.strictSame(runs, ['slow', 'a', 'b'])
  gate.open()
  await Promise.all([...waiting, queue.idle()])
  t.strictSame(runs, ['slow', 'a', 'b', 'slow'])
})

t.test('no more keys run at once than allowed', async t => {
  const gate = new Gate()
  let running = 0
  const queue = new KeyedQueue(3, async () => {
    running++
    await gate.opened
  })
  const all = [...'abcdefgh'].map(key => queue.run(key))
  await until('three run', () => running >= 3)
  t.equal(running, 3)
  gate.open()
  await Promise.all(all)
  t.equal(running, 8)
})
