import t, { type Test } from 'tap'
import {
  ConflictError,
  type ConnectOptions,
  connect,
  type NewEvent,
  OutcomeUnknownError
} from '../../src/client/entry.js'
import { FaultyProxy } from './support/faulty-proxy.js'
import { collect, countOf, failure, unique } from './support/helpers.js'
import { addDcbContext, CONTEXTS, startServer } from './support/servers.js'

t.test('after a lost call', async t => {
  const server = await startServer(t)

  /** Creates a client behind a proxy, and one that is connected directly. */
  async function setUp(t: Test, context: string, options: ConnectOptions = {}) {
    const proxy = await FaultyProxy.start(t, server.grpcPort)
    const client = await connect({ servers: [proxy.address], context, ...options })
    const direct = await connect({ servers: [server.address], context })
    t.teardown(() => Promise.all([client.close(), direct.close()]))
    const from = await direct.events.head()
    const storedIds = async () => {
      const count = (await direct.events.head()) - from
      return count === 0 ? [] : (await collect(direct.events.stream({ from }), count)).map(({ id }) => id)
    }
    return { proxy, client, direct, from, storedIds, id: unique('event') }
  }

  await t.test('a scheduled event is sent again only if that cannot publish it twice', async t => {
    const { proxy, client } = await setUp(t, CONTEXTS.classic)
    const schedule = async (options: Parameters<typeof client.events.schedule>[1]) => {
      const id = unique('deadline')
      const result = client.events.schedule({ id, type: 'Overdue' }, options).catch(error => error)
      await proxy.loseResponse(id)
      return result
    }
    t.same(await schedule({ key: 'far', after: '1d' }), { token: 'key:far' })
    t.type(await schedule({ after: '1d' }), OutcomeUnknownError)
    t.type(await schedule({ key: 'near', after: '59s' }), OutcomeUnknownError)
    await client.events.cancelSchedule({ key: 'near' })
  })

  const kinds = [
    { name: 'a condition', context: CONTEXTS.dcb, byAggregate: false },
    { name: 'a sequence number', context: CONTEXTS.classic, byAggregate: true },
    { name: 'a sequence number in a DCB context', context: CONTEXTS.dcb, byAggregate: true }
  ]
  for (const { name, context, byAggregate } of kinds) {
    await t.test(`an append with ${name}`, async t => {
      /** The guarded event comes second, after one that trips no guard. */
      async function guarded(t: Test, options: ConnectOptions = {}) {
        const fixture = await setUp(t, context, options)
        const { id, from } = fixture
        const entity = unique('entity')
        const guard = byAggregate
          ? { aggregate: { type: 'Entity', id: entity, sequence: 0 } }
          : { tags: { entity } }
        const condition = byAggregate ? undefined : { criteria: [{ tags: { entity } }], marker: from }
        const ids = [`${id}-first`, `${id}-guarded`, `${id}-last`]
        const events: NewEvent[] = ids.map((id, i) => ({ id, type: 'Happened', ...(i === 1 && guard) }))
        return {
          ...fixture,
          ids,
          result: { ids, marker: byAggregate ? undefined : from + 3 },
          append: () => fixture.client.events.append(events, { condition }),
          appendRival: () =>
            fixture.direct.events.append([{ id: `rival-${entity}`, type: 'Happened', ...guard }])
        }
      }

      await t.test('succeeds if only its response was lost, whatever was appended since', async t => {
        const { proxy, direct, id, ids, result, append, storedIds } = await guarded(t)
        const appended = append()
        const call = await proxy.capture(id)
        await call.deliver()
        await direct.events.append([{ id: 'later', type: 'Happened' }])
        call.cut()
        t.strictSame(await appended, result)
        t.strictSame(await storedIds(), [...ids, 'later'])
      })

      await t.test(
        'is resent if its request was lost, and the first attempt fails when it arrives late',
        async t => {
          const { proxy, id, ids, result, append, storedIds } = await guarded(t)
          const appended = append()
          const first = await proxy.capture(id)
          first.cut()
          t.strictSame(await appended, result)
          await first.deliver()
          t.strictSame(await storedIds(), ids)
        }
      )

      await t.test('succeeds if the first attempt commits just before the second', async t => {
        const { proxy, id, ids, result, append, storedIds } = await guarded(t)
        const appended = append()
        const first = await proxy.capture(id)
        first.cut()
        const second = await proxy.capture(id)
        await first.deliver()
        second.resume()
        t.strictSame(await appended, result)
        t.strictSame(await storedIds(), ids)
      })

      await t.test('succeeds if the response to the second attempt is lost too', async t => {
        const { proxy, id, ids, result, append, storedIds } = await guarded(t)
        const appended = append()
        ;(await proxy.capture(id)).cut()
        await proxy.loseResponse(id)
        t.strictSame(await appended, result)
        t.strictSame(await storedIds(), ids)
      })

      await t.test('conflicts if another append came first', async t => {
        const { proxy, id, append, appendRival, storedIds } = await guarded(t)
        const failed = failure(append())
        const first = await proxy.capture(id)
        const rival = await appendRival()
        first.cut()
        t.ok((await failed) instanceof ConflictError)
        await first.deliver()
        t.strictSame(await storedIds(), rival.ids)
      })

      await t.test('stays unknown if no node comes back in time', async t => {
        const { proxy, id, ids, append } = await guarded(t, { retryTimeoutMs: 50 })
        proxy.isRefusing = true
        const [error] = await Promise.all([failure(append()), proxy.loseResponse(id)])
        t.ok(error instanceof OutcomeUnknownError)
        t.has(error, { ids })
      })
    })
  }

  await t.test('an append that would not conflict with itself is settled by its automatic key', async t => {
    const tags = { course: unique('course') }
    const cases = {
      'no condition': () => undefined,
      'other tags': (marker: number) => ({ marker, criteria: [{ tags: { ...tags, student: 'ada' } }] }),
      'other types': (marker: number) => ({ marker, criteria: [{ tags, types: ['Closed'] }] })
    }
    for (const [name, conditionAt] of Object.entries(cases)) {
      const { proxy, client, id, from, storedIds } = await setUp(t, CONTEXTS.dcb)
      const appended = client.events.append([{ id, type: 'Enrolled', tags }], {
        condition: conditionAt(from)
      })
      const first = await proxy.capture(id)
      first.cut()
      await proxy.loseResponse(id)
      t.strictSame(await appended, { ids: [id], marker: from + 1 }, name)
      await first.deliver()
      t.strictSame(await storedIds(), [id], name)
    }
  })

  await t.test('an append whose marker is beyond the head is not resent', async t => {
    const { proxy, client, id, from, storedIds } = await setUp(t, CONTEXTS.dcb)
    const tags = { course: unique('course') }
    const condition = { marker: from + 1, criteria: [{ tags }] }
    const failed = failure(client.events.append([{ id, type: 'Enrolled', tags }], { condition }))
    const first = await proxy.capture(id)
    first.cut()
    t.has(await failed, { name: 'OutcomeUnknownError', ids: [id] })
    await first.deliver()
    t.strictSame(await storedIds(), [id])
  })

  await t.test('an append with an explicit key is settled, as a success or as a conflict', async t => {
    const { proxy, client, direct, id, storedIds } = await setUp(t, CONTEXTS.classic)
    const event = (sequence: number) => ({ type: 'Happened', aggregate: { type: 'Entity', id, sequence } })
    const append = (sequence: number) =>
      client.events.append([event(sequence)], { idempotencyKey: `${id}/${sequence}` })
    const [{ ids }] = await Promise.all([append(0), proxy.loseResponse(id)])
    const failed = failure(append(1))
    const lost = await proxy.capture(id)
    const rival = await direct.events.append([event(1)])
    lost.cut()
    t.ok((await failed) instanceof ConflictError)
    t.strictSame(await storedIds(), [...ids, ...rival.ids])
  })

  await t.test('an append is found even if it was stored before its marker', async t => {
    const { proxy, client, direct, id, from, storedIds } = await setUp(t, CONTEXTS.dcb)
    const tags = { course: unique('course') }
    const condition = { marker: from + 2, criteria: [{ tags }] }
    const appended = client.events.append([{ id, type: 'Enrolled', tags }], { condition })
    const call = await proxy.capture(id)
    await call.deliver()
    await direct.events.append([{ id: 'later', type: 'Other' }])
    call.cut()
    t.equal((await appended).marker, from + 1)
    t.strictSame(await storedIds(), [id, 'later'])
  })

  await t.test('an aggregate that starts at 1 in an empty DCB context is not resent', async t => {
    await addDcbContext(server, 'empty')
    const { proxy, client, id, storedIds } = await setUp(t, 'empty')
    const failed = failure(
      client.events.append([{ id, type: 'Opened', aggregate: { type: 'A', id: 'a', sequence: 1 } }])
    )
    const first = await proxy.capture(id)
    first.cut()
    t.ok((await failed) instanceof OutcomeUnknownError)
    await first.deliver()
    t.strictSame(await storedIds(), [id])
  })

  await t.test('decide does not decide again after its own success', async t => {
    const { proxy, client, storedIds } = await setUp(t, CONTEXTS.dcb)
    const tags = { account: unique('account') }
    let decisions = 0
    const decided = client.events.decide({ count: countOf([{ tags }]) }, () => [
      { type: 'Withdrawn', tags, data: `decision ${++decisions}` }
    ])
    const first = await proxy.capture('decision 1')
    first.cut()
    const second = await proxy.capture('decision 1')
    await first.deliver()
    second.resume()
    t.strictSame((await decided).ids, await storedIds())
    t.equal(decisions, 1)
  })

  await t.test('a command is not resent', async t => {
    const { proxy, client, direct, id } = await setUp(t, CONTEXTS.classic)
    const type = unique('Pay')
    let executions = 0
    await direct.commands.handle(type, () => ++executions)
    const [error] = await Promise.all([
      failure(client.commands.dispatch({ type, id })),
      proxy.loseResponse(id)
    ])
    t.has(error, { name: 'OutcomeUnknownError', ids: [id] })
    t.equal((await client.commands.dispatch({ type })).data, 2)
  })

  await t.test('a command whose handler is lost has an unknown outcome', async t => {
    const { proxy, client, direct } = await setUp(t, CONTEXTS.classic, { onError() {} })
    const type = unique('Pay')
    await client.commands.handle(type, () => proxy.cutAll())
    t.has(await failure(direct.commands.dispatch({ type })), {
      name: 'OutcomeUnknownError',
      code: 'AXONIQ-4001'
    })
  })
})
