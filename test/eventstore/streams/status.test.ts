import t from 'tap'
import { streamProperties } from '../../support/stream-client.js'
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
