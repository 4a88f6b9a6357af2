import t from 'tap'
import { runPendingWork, StreamFixture, TAIL } from './stream-fixture.js'

async function nextToken({ streams }: StreamFixture): Promise<number> {
  await runPendingWork()
  return streams.deliveries.positions(() => true)[0]!.position
}

t.test(
  'an acknowledgement counts at once, although other segments are idle and nothing is stored',
  async t => {
    const fixture = await StreamFixture.open({ segments: 4 }, { bufferMs: 1000 })
    const client = await fixture.connect()
    await fixture.append(1)
    t.equal(await nextToken(fixture), 0)
    client.acknowledgeAll()
    t.equal(await nextToken(fixture), 1)
    t.same(await fixture.positions(), [-1, -1, -1, -1])
  }
)

t.test('the progress of the leases from before a reset does not count', async t => {
  const fixture = await StreamFixture.open({ segments: 2 })
  const client = await fixture.connect()
  await fixture.append(20)
  await fixture.streams.reset('s', TAIL)
  client.acknowledgeAll()
  t.equal(await nextToken(fixture), 0)
  await fixture.streams.update('s', { name: '', segments: 3 })
  client.releaseClosed()
  t.equal(await nextToken(fixture), 0)
  client.acknowledgeAll()
  t.equal(await nextToken(fixture), 20)
})
