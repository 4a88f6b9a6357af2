import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import { SendQueue } from '../../../src/wire/http2/send-queue.js'
import { liveBytes } from '../../support/live-memory.js'

t.test('returns the bytes in order, however they are added and taken', async t => {
  const step = fc.tuple(fc.boolean(), fc.oneof(fc.nat(10), fc.nat(40_000)))
  const property = fc.property(fc.array(step, { maxLength: 60 }), steps => {
    const queue = new SendQueue()
    let model = Buffer.alloc(0)
    for (const [i, [isAdded, length]] of steps.entries()) {
      if (isAdded) {
        const bytes = Buffer.alloc(length, `${i}abcdefg`)
        queue.add(bytes)
        model = Buffer.concat([model, bytes])
      } else {
        const taken = Buffer.alloc(Math.min(length, model.length))
        queue.take(taken, 0, taken.length)
        assert(taken.equals(model.subarray(0, taken.length)))
        model = model.subarray(taken.length)
      }
      assert.equal(queue.bytes, model.length)
    }
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: 200 }))
})

t.test('the prefixes of large messages share a block', async t => {
  const [prefix, message] = [Buffer.alloc(5), Buffer.alloc(8300)]
  const queue = new SendQueue()
  const before = await liveBytes()
  for (let i = 0; i < 2000; i++) for (const bytes of [prefix, message]) queue.add(bytes)
  t.ok((await liveBytes()) - before < queue.bytes / 8)
})
