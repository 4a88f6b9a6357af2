import t from 'tap'
import { EventPartitioner } from '../../../src/eventstore/features/streams/event-partitioner.js'
import { AdmissionControl } from '../../../src/kernel/index.js'
import { streamProperties } from '../../support/stream-client.js'
import { event } from '../store-fixture.js'
import { StreamFixture } from './stream-fixture.js'

t.test('a list of streams reads each status on demand, so an unread response holds none of them', async t => {
  const { streams } = await StreamFixture.open()
  for (const id of ['u', 't']) await streams.create(id, streamProperties({ segments: 1 }))
  const statuses = (await streams.list())[Symbol.iterator]()
  t.match(statuses.next().value, { id: 's' })
  await streams.delete('t')
  await streams.update('u', { name: 'renamed', segments: 0 })
  t.match(statuses.next().value, { id: 'u', name: 'renamed' })
  t.ok(statuses.next().done)
})

t.test("cached hashes are charged to the stream's client, and are not cached at its limit", async t => {
  const { memory } = new AdmissionControl({ memoryBytesMax: 2 ** 18 })
  const call = memory.reserve({ context: 'a', caller: 'ann', client: 'one' })
  const events = Array(500).fill(event('a', 0))
  const hash = async (partitioner: EventPartitioner, firstToken: number) => {
    const requester = { context: 'a', caller: 'ann', memory: call }
    const read = async () => ({ firstToken, events })
    return (await partitioner.hashEvents(firstToken, read, requester)).hashes.length
  }
  const definition = { name: 's', policy: 'SequentialPerAggregatePolicy', parameters: [], filter: '' }
  const partitioners = Array.from({ length: 10 }, () => new EventPartitioner(definition, undefined))
  let hashes = 0
  for (const partitioner of partitioners)
    for (let token = 0; token < 5000; token += 500) hashes += await hash(partitioner, token)
  t.equal(hashes, 50_000)
  t.ok(memory.used > 2 ** 16 && memory.used <= 2 ** 17, `${memory.used} bytes are charged`)
  for (const partitioner of partitioners) partitioner.close()
  await hash(partitioners[0]!, 0)
  t.equal(memory.used, 0)
})
