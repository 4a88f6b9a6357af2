import t from 'tap'
import { z } from 'zod'
import type { EventPage, State } from '../../../../plugins/add-ons/dashboard/state.js'
import type { SchedulesJson } from '../../../../src/api/index.js'
import { defineEvent, defineSubscription } from '../../../../src/client/entry.js'
import type { NewEvent } from '../../../../src/client/index.js'
import { range } from '../../../client/support/helpers.js'
import { testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'

const ENTITIES: Record<string, (id: string, sequence: number) => [query: string, event: NewEvent]> = {
  tag: id => [`tag=order=${id}`, { type: 'Changed', tags: { order: id } }],
  aggregate: (id, sequence) => [
    `aggregate=${id}`,
    { type: 'Changed', aggregate: { type: 'Order', id, sequence } }
  ]
}

for (const [kind, entity] of Object.entries(ENTITIES))
  t.test(`the story of an entity, by ${kind}`, async t => {
    const server = await testServer(t, { dcb: kind === 'tag' })
    const { events } = server.client
    const get = async <T>(path: string, id: string) =>
      (await (await fetch(`${server.url}/internal/${path}&${entity(id, 0)[0]}`)).json()) as T
    const append = (id: string, from: number, count: number) =>
      events.append(range(count).map(i => entity(id, from + i)[1]))
    const unhandled = async (id: string) =>
      (await get<EventPage>('dashboard/events?count=2&unhandled=true', id)).unhandled!

    await t.test('the first 100 unhandled events are listed, if they are among its newest 1,000', async t => {
      await append('a', 0, 1)
      await append('b', 0, 51)
      for (const stream of ['one', 'two'])
        events
          .subscribe(
            stream,
            batch => {
              if (batch.some(({ position }) => position <= 51)) throw new Error('No total')
            },
            { parkWhen: () => true, batchSize: 1 }
          )
          .catch(() => {})
      await until('all are parked', async () => {
        const { count, events } = await unhandled('b')
        return count === 102 && events.every(({ state }) => state === 'parked')
      })
      t.equal((await unhandled('b')).events.length, 100)
      await append('a', 1, 999)
      t.match(await unhandled('a'), {
        count: 2,
        events: [
          { token: 0, stream: 'one', error: /No total/ },
          { token: 0, stream: 'two' }
        ]
      })
      await append('a', 1000, 1)
      t.equal((await unhandled('a')).count, 0)
      t.equal((await unhandled('unknown')).count, 0)
    })

    await t.test(
      'a page of its deadlines skips at most 5,000 others, and the next page continues',
      async t => {
        const schedule = (id: string, key: string, after: '1h' | '2h' | '3h') =>
          events.schedule(entity(id, 0)[1], { key, after })
        await schedule('c', 'first', '1h')
        await schedule('c', 'last', '3h')
        for (const batch of range(kind === 'tag' ? 50 : 1))
          await Promise.all(range(100).map(i => schedule('d', `${batch}/${i}`, '2h')))
        const pages: string[][] = []
        for (let after: string | undefined = ''; after !== undefined;) {
          const page: SchedulesJson = await get(`scheduled-events?after=${after}`, 'c')
          pages.push(page.events.map(({ token }) => token))
          after = page.next || undefined
        }
        t.same(pages, kind === 'tag' ? [['key:first'], ['key:last']] : [['key:first', 'key:last']])
      }
    )
  })

t.test("the events that wait behind one entity's failure do not hide another's", async t => {
  const server = await testServer(t, { dcb: true })
  const { events } = server.client
  const Changed = defineEvent('Changed', { schema: z.string(), tags: order => ({ order }) })
  await events.append([...range(25).map(() => Changed('a')), Changed('b')])
  const failing = defineSubscription('mails', { policy: { tag: 'order' }, retry: { delay: '1h' } })
  await events.start(failing.on(Changed, () => Promise.reject(new Error('No mailbox'))))
  const read = async () =>
    (await (await fetch(`${server.url}/internal/dashboard/state?details=true`)).json()) as State
  await until('all are parked', async () => (await read()).streams[0]?.parkedCount === 26)
  const { streams, details } = await read()
  t.match(streams, [{ failedEvents: 2, retryCount: 2, waitingCount: 24, errorCount: 2 }])
  t.same(
    details!.streams[0]!.parked.map(({ token }) => token),
    [...range(19), 25]
  )
})
