import * as fc from 'fast-check'
import t from 'tap'
import { LaneQueue } from '../../../plugins/peers/raft/lane-queue.js'
import { recordBytesMax } from '../../../src/consensus/wire/index.js'
import { FRAME_BYTES_MAX } from '../../../src/peers/index.js'
import { liveBytes } from '../../support/live-memory.js'
import { append, heartbeat } from './transports.js'

t.test('dequeues each message once, in order and in frame-sized batches, and tracks the queued bytes', t => {
  const step = fc.oneof(fc.nat(300_000), fc.constant(-1))
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), steps => {
      const queue = new LaneQueue(4_000_000)
      const added: number[] = []
      const taken: number[] = []
      let bytes = 0
      const take = () => {
        const messages = queue.take()
        const size = messages.reduce((sum, message) => sum + recordBytesMax(message), 0)
        if (messages.length > 1) t.ok(size <= FRAME_BYTES_MAX)
        bytes -= size
        for (const { message } of messages) taken.push(message.entries[0]!.index)
      }
      steps.forEach((size, i) => {
        if (size < 0) {
          take()
          return
        }
        const message = append(1, i + 1, Buffer.alloc(size))
        const isTaken = queue.add(message)
        t.equal(isTaken, bytes === 0 || bytes + recordBytesMax(message) <= 4_000_000)
        if (!isTaken) return
        added.push(i + 1)
        bytes += recordBytesMax(message)
      })
      t.equal(queue.bytes, bytes)
      while (!queue.isEmpty) take()
      t.strictSame(taken, added)
    }),
    { numRuns: 50 }
  )
  t.end()
})

t.test('an empty queue accepts an oversized message, but then no other', t => {
  const queue = new LaneQueue(1000)
  t.equal(queue.add(append(1, 1, Buffer.alloc(5_000_000))), true)
  t.equal(queue.add(append(1, 2)), false)
  t.equal(queue.add(heartbeat(1, 1)), true, 'heartbeats are bounded by the number of groups')
  t.equal(queue.clear(), 2)
  t.equal(queue.isEmpty, true)
  t.equal(queue.bytes, 0)
  t.end()
})

t.test('a long queue keeps its order while it is dequeued frame by frame', async t => {
  const queue = new LaneQueue(Number.POSITIVE_INFINITY)
  const data = Buffer.alloc(2000)
  const added = Array.from({ length: 3000 }, (_, i) => i + 1)
  for (const index of added) queue.add(append(1, index, data))
  const batches: number[][] = []
  while (!queue.isEmpty) batches.push(queue.take().map(({ message }) => message.entries[0]!.index))
  t.ok(batches.length >= (3000 * 2000) / FRAME_BYTES_MAX)
  t.equal(batches.flat().join(), added.join())
  t.equal(queue.bytes, 0)
})

t.test('a message that has been taken is released, even if the queue never runs empty', async t => {
  const queue = new LaneQueue(4 * FRAME_BYTES_MAX)
  const before = await liveBytes()
  for (let index = 1; index <= 64; index++) {
    queue.add(append(1, index, Buffer.alloc(FRAME_BYTES_MAX)))
    if (index > 1) queue.take()
  }
  t.ok((await liveBytes()) - before < 8 * FRAME_BYTES_MAX)
  t.notOk(queue.isEmpty)
})
