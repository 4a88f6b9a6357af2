import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import { Fifo } from '../../src/kernel/index.js'

t.test('behaves like an array, also across compactions', async t => {
  const operation = fc.tuple(fc.constantFrom('push', 'shift', 'pop'), fc.integer({ min: 1, max: 3000 }))
  const property = fc.property(fc.array(operation, { maxLength: 12 }), operations => {
    const fifo = new Fifo<number>()
    const model: number[] = []
    let next = 0
    for (const [name, count] of operations) {
      for (let i = 0; i < count; i++) {
        if (name === 'push') for (const queue of [fifo, model]) queue.push(next)
        else assert.equal(fifo[name](), model[name]())
        next++
        assert.deepEqual([fifo.length, fifo.first, fifo.last], [model.length, model[0], model.at(-1)])
      }
    }
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: 30 }))
})
