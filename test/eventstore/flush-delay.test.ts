import t from 'tap'
import { until } from '../support/cluster-processes.js'
import { append, dcbDisk, source } from './dcb/dcb-fixture.js'
import { Member } from './transfer-fixture.js'

t.test('small transactions share a delayed write to their segment, and are readable meanwhile', async t => {
  const member = await Member.open(dcbDisk(undefined, { flushDelayMs: 20, segmentBytesMax: 1 << 20 }))
  t.teardown(() => member.close())
  const { store, clock } = member
  const { segments } = store.state
  const add = (id: string, payloadBytes = 10) => append(store, [{ id, name: 'A', tags: [], payloadBytes }])
  const isWritten = () => until('the events are written', async () => segments.unwrittenBytes === 0)
  await add('a')
  const { unwrittenBytes } = segments
  clock.advance(19)
  await add('b')
  t.ok(unwrittenBytes > 0 && segments.unwrittenBytes === 2 * unwrittenBytes)
  t.same(await source(store, { from: 0, criteria: [] }), ['a', 'b'])
  clock.advance(1)
  await isWritten()
  await add('large', 60_000)
  await isWritten()
  await add('c')
  await member.checkpoint()
  t.equal(segments.unwrittenBytes, 0)
})
