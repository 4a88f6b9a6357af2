import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Tab, withBrowser } from '../../support/browser.js'
import { BytesClient } from '../../support/bytes-client.js'
import { runMyelin } from '../../support/command-line.js'
import { appendRequest } from '../../support/dcb-messages.js'
import { EventClient } from '../../support/event-client.js'
import { ServerProcess, type ServerProcessOptions } from '../../support/server-process.js'
import { listedSegments, StreamClient, streamProperties } from '../../support/stream-client.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'

async function start(t: Test, options: ServerProcessOptions) {
  const server = await ServerProcess.start(options)
  const client = new BytesClient(server.address)
  const events = new EventClient(server.address)
  t.teardown(async () => {
    await server.stop('SIGKILL')
    client.close()
    events.close()
  })
  await until(
    'the group has adopted its feature version',
    async () => (await fetch(`${server.url}/internal/persistent-streams`)).ok
  )
  const read = async (lastToken: number, filter = '') => {
    const stream = StreamClient.over(client).open('orders', streamProperties({ filter }))
    await until('the events arrive', () => stream.tokens.includes(lastToken))
    return stream
  }
  const stands = (position: number) =>
    until(
      `the stream is at ${position}`,
      async () => (await listedSegments(server.url))[0]?.position === position
    )
  return { server, events, read, stands }
}

t.test('a filtered stream in a DCB context resumes after a kill and after a restore from backup', async t => {
  const root = testDirectory(t, { old: {}, restored: {} })
  const options = (name: string) => ({
    directory: join(root, name),
    properties: { 'axoniq.axonserver.standalone-dcb': 'true' }
  })
  const first = await start(t, options('old'))
  const tagged = [0, 1, 2, 3, 4, 5].map(i => ({ id: `${i}`, name: 'Taken', tags: [`seat=${i % 2}`] }))
  await first.events.unary('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Append', appendRequest(tagged))
  const stream = await first.read(5, 'tags contains "seat=1"')
  t.same(stream.tokens, [1, 3, 5])
  stream.acknowledge(0, 1)
  await first.stands(1)
  t.match(
    await (await fetch(`${first.server.url}/actuator/prometheus`)).text(),
    /^myelin_streams_lag\{.*stream="orders".*\} 4/m
  )
  t.equal((await runMyelin(['backup', 'create', 'b', '-S', first.server.url])).errors, '')
  stream.acknowledge(0, 3)
  await first.stands(3)
  await first.server.stop('SIGKILL')

  const second = await start(t, options('old'))
  const resumed = await second.read(5)
  t.same(resumed.tokens, [5])
  t.equal(await second.server.stop(), 0)
  await until('the call ends', () => resumed.outcome !== undefined)
  t.match(
    resumed,
    { closed: [0], outcome: /UNAVAILABLE/ },
    'a node that shuts down makes its clients reconnect'
  )

  t.equal((await runMyelin(['backup', 'restore', '../old/b'], join(root, 'restored'))).errors, '')
  const restored = await start(t, options('restored'))
  t.same((await restored.read(5)).tokens, [3, 5])
  for (const [method, path, status] of [
    ['POST', 'orders/reset?to=2020-01-31T12:00:00Z', 200],
    ['POST', 'orders/reset?to=yesterday', 400],
    ['POST', 'other/reset?to=head', 400],
    ['PATCH', 'orders', 400],
    ['PATCH', 'orders?segments=99999999999', 400]
  ] as const)
    t.equal(
      (await fetch(`${restored.server.url}/internal/persistent-streams/${path}`, { method })).status,
      status,
      path
    )
})

t.test('the dashboard shows a stream with its lag, and can modify it', withBrowser(), async t => {
  const { server, events, read, stands } = await start(t, { directory: testDirectory(t) })
  await events.append('a', 0, 7)
  const stream = await read(6)
  const tab = await Tab.open(t)
  const { page } = tab
  await page.goto(`${server.url}/#streams`)
  await tab.shows('orders – in default Running 1 1 7')
  await page.getByRole('link', { name: 'orders' }).click()
  stream.acknowledge(0, 1)
  await tab.shows('0 reader 1 5')
  t.same(await tab.accessibilityViolations(), [])
  await tab.button('Reset').click()
  await page.getByLabel('Reset to').fill('5')
  await page.getByLabel('to confirm').fill('orders')
  await tab.button('Reset stream').click()
  await stands(4)
  await tab.button('Change segments').click()
  await page.getByLabel('Number of segments').fill('3')
  await tab.button('Save').click()
  await tab.shows('Segments 3')
  await tab.button('Delete').click()
  await page.getByLabel('to confirm').fill('orders')
  await tab.button('Delete stream').click()
  await tab.shows('Persistent stream orders not found')
  await until('the call ends with OK', () => stream.outcome === 'OK')
})
