import t from 'tap'
import { aggregateFeature, type EventStore } from '../../src/eventstore/index.js'
import type { ManualClock } from '../../src/kernel/index.js'
import { MemoryKeyValueStore } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { event, StoreFixture } from './store-fixture.js'

const MIB = 1024 * 1024
const SEGMENTS = 8

/** Creates a node with one event of about 1 MiB in each segment. */
async function filled(scrub = { intervalMs: 3_600_000, bytesPerSecondMax: 8 * MIB }) {
  const fs = new FaultyFileSystem({ seed: 1 })
  const options = {
    fs,
    store: new MemoryKeyValueStore(),
    directory: '/data',
    event: { segmentBytesMax: MIB, scrub }
  }
  const node = await StoreFixture.open(options)
  for (let n = 0; n < SEGMENTS; n++)
    await node.store.feature(aggregateFeature).append([event('a', n, 0, 'x'.repeat(MIB - 1000))])
  await node.eventStore.checkpointer.run()
  return { node, options }
}

/** Advances the clock until the condition holds, and returns the elapsed time. */
async function passUntil(clock: ManualClock, condition: () => boolean): Promise<number> {
  const beganMs = clock.monotonicMs()
  while (!condition()) {
    if (clock.monotonicMs() - beganMs > 120_000)
      throw new Error(`condition not met within two minutes: ${condition}`)
    clock.advance(20)
    await new Promise(resolve => setImmediate(resolve))
  }
  return clock.monotonicMs() - beganMs
}

const scrubberOf = ({ eventStore }: { eventStore: EventStore }) => eventStore.integrity.scrubber

t.test('a pass resumes where the previous process stopped', async t => {
  const { node, options } = await filled()
  await passUntil(node.clock, () => scrubberOf(node).progress.bytesDone > 5.5 * MIB)
  await node.eventStore.close()
  const again = await StoreFixture.open(options)
  await passUntil(again.clock, () => scrubberOf(again).stats.passes === 1)
  t.ok(scrubberOf(again).stats.bytes < 5 * MIB, `${scrubberOf(again).stats.bytes} bytes`)
  await passUntil(again.clock, () => scrubberOf(again).stats.passes === 2)
  t.ok(scrubberOf(again).stats.bytes > 10 * MIB, 'the next pass reads everything')
  await again.eventStore.close()
})

t.test('a pass respects its rate limit, and is reported as overdue if it takes too long', async t => {
  const { node } = await filled({ intervalMs: 1000, bytesPerSecondMax: MIB / 2 })
  const scrubber = scrubberOf(node)
  await passUntil(node.clock, () => scrubber.progress.state === 'background')
  const overdueMs = await passUntil(node.clock, () => scrubber.progress.isOverdue)
  t.match(node.contexts.health().findings, [{ kind: 'scrubFailing', severity: 'degraded' }])
  const restMs = await passUntil(node.clock, () => scrubber.stats.passes === 1)
  t.ok(overdueMs + restMs >= 15_000, `${overdueMs + restMs} ms on the manual clock`)
  t.same(node.contexts.health().findings, [])
  await node.eventStore.close()
})

t.test('an unreadable state store is reported until a pass succeeds', async t => {
  const { node, options } = await filled()
  const scrubber = scrubberOf(node)
  const { restore } = t.capture(options.store, 'iterate', () => {
    throw new Error('block checksum mismatch')
  })
  await passUntil(node.clock, () => scrubber.stats.passes === 1)
  t.match(node.contexts.health().findings, [
    { meaning: /state store cannot be read: block checksum mismatch/ }
  ])
  restore()
  await passUntil(node.clock, () => scrubber.stats.passes === 2)
  t.same(node.contexts.health().findings, [])
  await node.eventStore.close()
})

t.test('files that a state transfer has closed are not reported as unreadable', async t => {
  const { node } = await filled()
  await passUntil(node.clock, () => scrubberOf(node).progress.bytesDone > 2 * MIB)
  const { state } = node.store
  const finish = node.store.beginReplacement()
  const { restore } = t.capture(state.segments.integrity, 'check', async () => {
    throw new Error('the event segments are closed')
  })
  await passUntil(node.clock, () => scrubberOf(node).stats.passes === 1)
  t.same(node.contexts.health().findings, [])
  restore()
  finish(state)
  await node.eventStore.close()
})
