import t from 'tap'
import { type PageRequest, readPage } from '../../../../plugins/add-ons/dashboard/event-pages.js'
import { readRelated } from '../../../../plugins/add-ons/dashboard/related-events.js'
import type { EventPage } from '../../../../plugins/add-ons/dashboard/state.js'
import { dcbFeature, EventStoreToken } from '../../../../src/eventstore/index.js'
import { ALL_RIGHTS } from '../../../../src/wire/index.js'
import { range } from '../../../client/support/helpers.js'
import { append, dcbDisk, untilIndexIdle } from '../../../eventstore/dcb/dcb-fixture.js'
import { Member } from '../../../eventstore/transfer-fixture.js'
import { Tab, withBrowser } from '../../../support/browser.js'
import { tagsRequest } from '../../../support/dcb-messages.js'
import { NO_INTERCEPTION } from '../../../support/interception.js'
import { probeOf, testServer } from '../../../support/test-server.js'

const positions = ({ events }: EventPage) => events.map(({ position }) => position)

t.test('a page of a tag reads no event but its own', async t => {
  const { store } = await Member.open(dcbDisk(undefined, { extentBytes: 65_536, segmentBytesMax: 1 << 20 }))
  const tagsOf = (token: number) => [`rare=${token % 1000}`, `early=${token < 3000}`]
  for (const batch of range(100))
    await append(
      store,
      range(100).map(i => ({ id: `${batch}-${i}`, name: 'T', tags: tagsOf(100 * batch + i) }))
    )
  await store.feature(dcbFeature).tags.add(tagsRequest(9500, ['rare=7']))
  await untilIndexIdle(store)
  const { segments } = store.state
  const cursors = t.capture(segments, 'cursor', segments.cursor)
  const reader = NO_INTERCEPTION.begin({ context: store.name, rights: ALL_RIGHTS })
  const read = async (tag: string, from?: number) => {
    const request: PageRequest = {
      context: store.name,
      tag,
      from,
      count: 3,
      aggregate: undefined,
      sinceMs: undefined
    }
    const page = await readPage(store, request, reader)
    t.same(
      cursors().map(({ args }) => args[0]),
      positions(page),
      'the event files are read only at the matches'
    )
    return page
  }
  const newest = await read('rare=7')
  t.same(positions(newest), [8007, 9007, 9500])
  t.ok(newest.nextPage! > newest.lastPosition)
  const previous = await read('rare=7', newest.previousPage)
  t.same([positions(previous), previous.nextPage], [[5007, 6007, 7007], 8007])
  t.match(await read('rare=7', previous.firstPosition), { firstPosition: 7, events: [{ position: 7 }] })
  t.same(positions(await read('early=true')), [2997, 2998, 2999])
  t.same(positions(await read('rare=none')), [])
})

t.test("searches for related events take turns with the context's other searches", async t => {
  const probe = probeOf(EventStoreToken)
  const server = await testServer(t, { plugins: [probe.plugin] })
  await server.client.events.append(range(1000).map(() => ({ type: 'T', metadata: { causationId: 'c' } })))
  const store = probe.service().get('default')
  const reader = NO_INTERCEPTION.begin({ context: store.name, rights: ALL_RIGHTS })
  await readRelated(
    store,
    { context: store.name, from: 0, count: 1, aggregate: undefined, sinceMs: undefined },
    reader
  )
  t.ok(store.searchScheduler.slices > 15)
  t.equal(store.searchScheduler.running, 0)
})

t.test('related events', async t => {
  const server = await testServer(t, { dcb: true })
  const { events } = server.client
  const related = async (from: number) =>
    (await (
      await fetch(`${server.url}/internal/dashboard/events?related=true&from=${from}`)
    ).json()) as EventPage
  const event = (id: string, causationId: string, correlationId = 'place') => ({
    id,
    type: id,
    tags: { order: 'MTc=' },
    metadata: { causationId, correlationId }
  })
  await events.append([
    event('Placed', 'place'),
    event('Other', 'x', 'x'),
    event('Billed', 'Placed'),
    event('Reserved', 'Placed'),
    event('Mailed', 'Billed'),
    event('Shipped', 'ship')
  ])

  await t.test('the pages lead from a deadline to its entity, and on to a cause', withBrowser(), async t => {
    await events.schedule(
      { type: 'Overdue', data: { cents: 1200 }, tags: { order: 'MTc=' } },
      { key: 'pay/17', after: '1d' }
    )
    const tab = await Tab.open(t)
    const follow = (name: string) => tab.page.getByRole('link', { name, exact: true }).first().click()
    await tab.page.goto(server.url)
    await follow('Schedules')
    await tab.page.getByLabel('Include failed').check()
    await tab.button('Show').click()
    await tab.shows(/1 pending event, armed.*key:pay\/17 Overdue/)
    t.same(await tab.accessibilityViolations(), [])
    await follow('order=MTc=')
    await follow('2')
    await tab.shows(/0 Cause .* 3 Same cause .* 4 Effect .* 5 Same request/)
    await follow('0')
    await tab.shows('Identifier Placed')
    await follow('Search the whole context')
    await tab.shows('5 rows. Done')
    t.same(tab.errors, [])
  })

  await t.test('the search is bounded in results, events and bytes', async t => {
    t.same(positions(await related(2)), [0, 3, 4, 5])
    const byAggregate = await fetch(
      `${server.url}/internal/dashboard/events?related=true&aggregate=MTc=&from=2`
    )
    t.same(positions((await byAggregate.json()) as EventPage), [0, 3, 4, 5])
    for (const batch of range(11)) await events.append(range(1000).map(i => event(`${batch}-${i}`, 'Placed')))
    t.match(await related(0), { lastPosition: 9999, events: { length: 25 } })
    t.match((await related(5000)).events, { length: 51, 0: { relation: 'Cause' } })
    const head = await events.head()
    for (const _ of range(12)) await events.append([{ type: 'Large', data: Buffer.alloc(1 << 20) }])
    t.has(await related(head), { firstPosition: head - 10_000, lastPosition: head + 6 })
  })
})
