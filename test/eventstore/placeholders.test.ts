import t from 'tap'
import { scanFrames } from '../../src/eventstore/core/append/transaction-scan.js'
import {
  findPlaceholderTokens,
  type LostEventIdentity,
  placeholderFrames
} from '../../src/eventstore/core/placeholders.js'
import { prepareChange } from '../../src/eventstore/features/transformations/event-change.js'
import { encodeEventFrames, iterateEvents } from '../../src/storage/index.js'
import { SeededRandom } from '../../src/storage/testing.js'
import { Event } from '../../src/wire/generated/event.js'
import { decodeMessage } from '../../src/wire/index.js'
import { event } from './store-fixture.js'

const FIRST = { firstToken: 1000, position: 48, storedAtMs: 1_700_000_000_000, currentPositionOf: Number }

t.test(
  'placeholders fill the gap exactly, and those of aggregates are at their indexed positions',
  async t => {
    for (let seed = 1; seed <= 500; seed++) {
      const random = new SeededRandom(seed)
      const count = 1 + random.below(12)
      const identities: LostEventIdentity[] = []
      let length = 0
      for (let i = 0; i < count; i++) {
        if (random.below(2) === 0)
          identities.push({ aggregateId: `a${i}`, sequenceNumber: i, position: 48 + length })
        length += 70 + random.below(100)
      }
      const frames = placeholderFrames({ ...FIRST, count, length }, identities, false)
      const { aggregateIds, sequenceNumbers, frameOffsets } = scanFrames(frames, count)
      const found = aggregateIds.flatMap((aggregateId, i) =>
        aggregateId === undefined
          ? []
          : { aggregateId, sequenceNumber: sequenceNumbers[i], position: 48 + frameOffsets[i]! }
      )
      const types = [...iterateEvents(frames)].map(event => decodeMessage(Event, event).payload?.type)
      const expected = [length, identities, Array(count).fill('empty')]
      if (JSON.stringify([frames.length, found, types]) !== JSON.stringify(expected)) t.fail(`seed ${seed}`)
    }
    t.throws(
      () => placeholderFrames({ ...FIRST, count: 2, length: 20 }, [], false),
      /Placeholders do not fit/
    )
  }
)

t.test('recognizes a placeholder of any length, and does not mistake a deleted event for one', async t => {
  const found = (events: Buffer) => findPlaceholderTokens({ firstToken: FIRST.firstToken, events })
  const ofAggregate = [{ aggregateId: 'a', sequenceNumber: 1, position: 48 }]
  for (const [identities, isDcb] of [
    [[], false],
    [[], true],
    [ofAggregate, false]
  ] as const)
    for (const length of [36, 40, 200])
      t.same(found(placeholderFrames({ ...FIRST, count: 1, length }, identities, isDcb)), [1000])
  t.same(found(encodeEventFrames([prepareChange(1000, event('a', 1), undefined).event])), [])
})
