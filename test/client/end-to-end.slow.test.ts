import t, { type Test } from 'tap'
import { type Client, ConflictError, connect } from '../../src/client/entry.js'
import { testServer } from '../support/test-server.js'
import { collect, failure, unique } from './support/helpers.js'

// The quick check of both channels. The `contract` tests cover them in full.
t.test('clients work with a real node', async t => {
  const server = await testServer(t, { dcb: true })
  const remote = await connect({ servers: [server.address] })
  t.teardown(() => remote.close())
  const local = server.client
  await t.test('over gRPC', t => useEveryMessageKind(t, remote, local))
  await t.test('in process', t => useEveryMessageKind(t, local, remote))
})

async function useEveryMessageKind(t: Test, { events, commands, queries }: Client, other: Client) {
  const tags = { course: unique('course') }
  const condition = { criteria: [{ tags }], marker: await events.head() }
  const streamed = collect(events.stream({ from: condition.marker }), 2)
  const enrol = (student: string) => ({ type: 'Enrolled', tags, data: { student } })
  await events.append([enrol('ada')], { condition })
  t.ok((await failure(events.append([enrol('eve')], { condition }))) instanceof ConflictError)
  await other.events.append([enrol('bob')])
  for (const found of [await collect(events.source([{ tags }])), await streamed])
    t.strictSame(
      found.map(({ data }) => data),
      [{ student: 'ada' }, { student: 'bob' }]
    )

  const type = unique('Double')
  const double = ({ data }: { data: unknown }) => 2 * Number(data)
  await other.commands.handle(type, double)
  await other.queries.handle(type, double)
  t.equal((await commands.dispatch({ type, data: 2 })).data, 4)
  t.equal((await queries.first({ type, data: 3 })).data, 6)
}
