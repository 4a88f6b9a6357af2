import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import {
  addBatch,
  addProgress,
  type Checkpoint,
  startOf
} from '../../../src/client/projections/checkpoint.js'
import { range } from '../support/helpers.js'

const EVENTS = 24
const delivery = fc.record({
  segments: fc.integer({ min: 1, max: 4 }),
  segment: fc.nat(11),
  from: fc.nat(EVENTS),
  length: fc.nat(8),
  parked: fc.nat(EVENTS),
  isRetry: fc.boolean()
})

t.test('each event is applied once, whatever is delivered, and in order unless it was parked', async t => {
  const hashLists = fc.array(fc.nat(7), { minLength: EVENTS, maxLength: EVENTS })
  const property = fc.property(
    hashLists,
    fc.array(delivery, { maxLength: 60, size: 'max' }),
    (hashes, deliveries) => {
      let checkpoint: Checkpoint = { storeId: '', selection: '', history: '', markers: [[0]], skipped: {} }
      const applied: number[] = []
      const deliver = ({ segments, segment, from, length, parked, isRetry }: (typeof deliveries)[number]) => {
        const positions = range(EVENTS).filter(
          at => at >= from && hashes[at]! % segments === segment % segments
        )
        const batch = positions.slice(0, length).map((position, i) => {
          const idleFrom = i === 0 ? from : positions[i - 1]! + 1
          return {
            position,
            isRetry,
            link: { segments, idleFrom, hash: hashes[position]!, isSkipped: position === parked }
          }
        })
        const changed = structuredClone(checkpoint)
        const due = addBatch(changed, batch, '')
        if (due === undefined) return
        checkpoint = changed
        for (const { position } of due) {
          const earlier = range(position).filter(at => hashes[at] === hashes[position])
          assert(earlier.every(at => applied.includes(at) || at in checkpoint.skipped))
          applied.push(position)
        }
      }
      const reportIdle = ({ segments: count, from }: (typeof deliveries)[number]) => {
        const segments = range(count).map(segment => {
          const marker = range(EVENTS).find(at => at >= from && hashes[at]! % count === segment) ?? EVENTS
          return { idleFrom: from, marker, clientId: '', error: '' }
        })
        const progress = {
          context: '',
          isPaused: false,
          segments,
          skipped: [],
          schedulesRetries: true,
          formerNames: []
        }
        addProgress(checkpoint, progress, '')
        const reached = Math.min(...range(count).map(segment => startOf(checkpoint, segment, progress)))
        assert(range(reached).every(at => applied.includes(at)))
      }
      for (const each of deliveries) (each.length === 0 ? reportIdle : deliver)(each)
      const segments = range(3).map(() => ({ marker: 0, clientId: '', error: '' }))
      for (const segment of range(3)) {
        const from = startOf(checkpoint, segment, {
          context: '',
          isPaused: false,
          schedulesRetries: true,
          formerNames: [],
          segments,
          skipped: []
        })
        deliver({ segments: 3, segment, from, length: EVENTS, parked: -1, isRetry: false })
      }
      assert.deepEqual(
        applied.sort((a, b) => a - b),
        range(EVENTS)
      )
    }
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: 1000 }))
})
