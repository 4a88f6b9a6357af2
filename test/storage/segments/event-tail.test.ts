import t from 'tap'
import { createReadResources } from '../../../src/storage/index.js'
import { BLOCK_BYTES } from '../../../src/storage/segments/format/block-index.js'
import { RECORD_HEADER_BYTES } from '../../../src/storage/segments/format/record-header.js'
import { FRAME, MIB, newDisk, openEmpty } from './stores.js'
import { eventOf, firstDifference, Model, readFrom } from './transactions.js'

t.test('the in-memory tail is bounded, but retains all unwritten events', async t => {
  const segments = await openEmpty(newDisk(), { segmentBytesMax: 10 * MIB, tailBytesMax: 200_000 })
  const model = new Model()
  for (let i = 0; i < 2000; i++) model.append(segments, [400])
  const { unwrittenBytes, tailBytes, bytes } = segments.stats
  t.equal(unwrittenBytes, 2000 * (RECORD_HEADER_BYTES + FRAME + 400))
  t.equal(tailBytes, unwrittenBytes)
  t.equal(bytes, unwrittenBytes)
  await segments.flush()
  t.equal(segments.stats.unwrittenBytes, 0)
  t.ok(
    segments.stats.tailBytes <= 200_000 && segments.stats.tailBytes > 150_000,
    `${segments.stats.tailBytes}`
  )
  const none = await openEmpty(newDisk(), { segmentBytesMax: 10 * MIB, tailBytesMax: 0 })
  const small = new Model()
  for (let i = 0; i < 2000; i++) small.append(none, [400])
  await none.flush()
  t.ok(none.stats.tailBytes < BLOCK_BYTES + 500, 'the newest block always stays in memory')
  t.equal(firstDifference(await readFrom(none, 0), small.events), -1)
})

t.test('events that are read from the tail are views of its buffers, not copies', async t => {
  const segments = await openEmpty(newDisk())
  const model = new Model()
  model.append(segments, [10, 20])
  const { events } = await segments.cursor(0).next(2, MIB)
  t.equal(events[0]!.buffer, model.records[0]!.events.buffer, 'the event uses the buffer that was appended')
  t.same(events[1], eventOf(1, 20))
})

t.test('the tails of all contexts share one limit, which never evicts unwritten events', async t => {
  const options = {
    ...createReadResources({ tailsBytesMax: 300_000 }),
    segmentBytesMax: 250_000,
    tailBytesMax: 200_000
  }
  const [idle, busy] = [await openEmpty(newDisk(), options), await openEmpty(newDisk(), options)]
  const [model, other] = [new Model(), new Model()]
  for (let i = 0; i < 500; i++) model.append(idle, [400])
  await idle.flush()
  for (let i = 0; i < 100; i++) model.append(idle, [400])
  for (let i = 0; i < 500; i++) other.append(busy, [400])
  await busy.flush()
  t.ok(idle.stats.tailBytes < idle.stats.unwrittenBytes + BLOCK_BYTES + 500)
  t.ok(busy.stats.tailBytes > 150_000)
  t.equal(firstDifference(await readFrom(idle, 0), model.events), -1)
  await Promise.all([idle.close(), busy.close()])
  t.equal(options.tailBudget.used, 0)
})
