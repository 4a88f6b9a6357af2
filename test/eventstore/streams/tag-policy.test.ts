import t from 'tap'
import type { SubscribeOptions } from '../../../src/client/index.js'
import { testServer } from '../../support/test-server.js'
import { until } from '../../support/until.js'

t.test(
  'several segments in a DCB context need a policy, and the one by tag keeps an order together',
  async t => {
    const server = await testServer(t, { dcb: true })
    const { events } = server.client
    /** Appends two events for each of 20 orders, and checks that each pair shares a segment. Returns how many segments were used. */
    const segmentsOf = async (name: string, options: SubscribeOptions) => {
      const from = await events.head()
      const segments: Record<string, number[]> = { Placed: [], Paid: [] }
      const orders = Array.from({ length: 20 }, (_, data) => [
        { type: 'Placed', data, tags: { customer: `c${7 * data}`, order: `${data}` } },
        { type: 'Paid', data, tags: { order: `${data}` } }
      ])
      await events.append(orders.flat())
      const stop = new AbortController()
      const running = events.subscribe(
        name,
        (batch, { segment }) => {
          for (const { type, data } of batch) segments[type]![data as number] = segment
        },
        { from, ...options, signal: stop.signal }
      )
      await until('all are handled', () => Object.values(segments).flat().length === 40)
      stop.abort()
      await running
      t.same(segments.Placed, segments.Paid)
      return new Set(segments.Paid).size
    }
    await t.rejects(
      events.subscribe('a', () => {}, { segments: 4 }),
      /requires a sequencing policy/
    )
    t.equal(await segmentsOf('a', { segments: 4, policy: { tag: 'order' } }), 4)

    t.equal(await segmentsOf('b', {}), 1)
    const resize = (...options: string[]) =>
      server.run('streams', 'resize', 'b', '--segments', '4', ...options)
    await t.rejects(resize(), /requires a sequencing policy/)
    await t.rejects(resize('--policy', 'TagSequencingPolicy'), /at least one tag key/)
    await resize('--policy', 'TagSequencingPolicy,order,customer')
    t.equal(await segmentsOf('b', { from: undefined }), 4)
    await t.rejects(resize('--policy', 'SequentialPolicy'), /Only a stream with one segment/)
  }
)
