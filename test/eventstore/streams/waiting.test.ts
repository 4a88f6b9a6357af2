import { getEventListeners } from 'node:events'
import t from 'tap'
import { runPendingWork, StreamFixture, TAIL } from './stream-fixture.js'

function waitFor({ streams }: StreamFixture, token: number, signal = new AbortController().signal) {
  let outcome = 'waiting'
  streams.deliveries.waitUntilProcessed('s', token, signal).then(
    () => (outcome = 'passed'),
    error => (outcome = error.message)
  )
  return () => runPendingWork().then(() => outcome)
}

t.test(
  'a wait ends with the acknowledgement, although other segments are idle and nothing is stored',
  async t => {
    const fixture = await StreamFixture.open({ segments: 4 }, { bufferMs: 1000 })
    const client = await fixture.connect()
    const { signal } = new AbortController()
    const outcome = waitFor(fixture, 0, signal)
    await fixture.append(1)
    t.equal(await outcome(), 'waiting')
    client.acknowledgeAll()
    t.equal(await outcome(), 'passed')
    t.same(await fixture.positions(), [-1, -1, -1, -1])
    t.same(getEventListeners(signal, 'abort'), [])
  }
)

t.test('the progress of the leases from before a reset ends no wait', async t => {
  const fixture = await StreamFixture.open({ segments: 2 })
  const client = await fixture.connect()
  await fixture.append(20)
  await fixture.streams.reset('s', TAIL)
  const outcome = waitFor(fixture, 19)
  client.acknowledgeAll()
  t.equal(await outcome(), 'waiting')
  await fixture.streams.update('s', { name: '', segments: 3 })
  client.releaseClosed()
  t.equal(await outcome(), 'waiting')
  client.acknowledgeAll()
  t.equal(await outcome(), 'passed')
})

t.test('a wait fails when it is aborted, and when the stream is deleted', async t => {
  const fixture = await StreamFixture.open()
  const stop = new AbortController()
  const [aborted, deleted] = [waitFor(fixture, 0, stop.signal), waitFor(fixture, 0)]
  stop.abort(new Error('too late'))
  t.equal(await aborted(), 'too late')
  await fixture.streams.delete('s')
  t.match(await deleted(), /has no persistent stream/)
})
