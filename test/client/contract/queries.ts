import type { Test } from 'tap'
import { rpcs } from '../../../src/client/index.js'
import { ProcessingKey } from '../../../src/wire/generated/common.js'
import { until } from '../../support/until.js'
import { collect, failure, gate, range, unique } from '../support/helpers.js'
import type { OpenClient } from './open-client.js'

export async function testQueries(t: Test, open: OpenClient): Promise<void> {
  const { queries: caller } = await open(t)
  const dataOf = (replies: { data: unknown }[]) => replies.map(({ data }) => data)

  await t.test('a query gets the results of one instance of each application', async t => {
    const type = unique('Price')
    for (const name of ['north', 'north', 'south'])
      await (await open(t, 'classic', { name })).queries.handle(type, ({ data }) => `${name} ${data}`)
    t.strictSame(dataOf(await collect(caller.query({ type, data: 'tea' }))).sort(), [
      'north tea',
      'south tea'
    ])
    t.match((await caller.first({ type, data: 'tea' })).data, /th tea$/)
  })

  await t.test(
    'a query fails without a handler, without a result, or with the error of its handler',
    async t => {
      const { queries } = await open(t, 'classic', { onError() {} })
      const type = unique('Count')
      t.match(await failure(caller.first({ type })), { name: 'UnavailableError', code: 'AXONIQ-5000' })
      t.match(await failure(collect(caller.subscribe({ type }))), {
        name: 'UnavailableError',
        code: 'AXONIQ-5000'
      })
      await queries.handle(type, async function* ({ data }) {
        if (data === 'nothing') return
        if (data === 'late') yield 1
        throw new Error('The index is rebuilding')
      })
      t.match(await failure(caller.first({ type, data: 'nothing' })), { message: /had no result/ })
      const thrown = { name: 'HandlerError', code: 'AXONIQ-5001', message: 'The index is rebuilding' }
      t.match(await failure(collect(caller.query({ type, data: 'late' }))), thrown)
      t.match(await failure(collect(caller.subscribe({ type }))), thrown)
    }
  )

  await t.test('a stuck handler is aborted at the timeout of its query, and frees its permit', async t => {
    const client = await open(t, 'classic', { concurrency: 1 })
    const query = unique('Stuck')
    const signals: AbortSignal[] = []
    await client.queries.handle(query, (_, { signal }) =>
      signals.push(signal) === 1 ? gate().opened : 'next'
    )
    const timeout = {
      key: ProcessingKey.TIMEOUT,
      value: { data: { $case: 'numberValue', value: 200 } }
    } as const
    const request = { query, messageIdentifier: unique('id'), processingInstructions: [timeout] }
    const responses = await collect(client.call(rpcs.QueryService.Query, [request]))
    t.match(responses, [{ errorMessage: { message: /did not reply in time/ } }])
    t.ok(signals[0]?.aborted)
    t.equal((await caller.first({ type: query })).data, 'next')
  })

  for (const streaming of [false, true]) {
    await t.test(
      `results are produced as they are read, until the caller stops (streaming: ${streaming})`,
      async t => {
        const { queries } = await open(t, 'classic', { concurrency: 1 })
        const type = unique('Endless')
        const padding = 'x'.repeat(20_000)
        let produced = 0
        let aborts = 0
        await queries.handle(type, async function* ({ data }, { signal }) {
          if (data === 'ping') return yield* ['pong']
          try {
            for (; produced < 5000; produced++) yield { index: produced, padding }
          } finally {
            if (signal.aborted) aborts++
          }
        })
        let read = 0
        for await (const { data } of caller.query({ type }, { streaming })) {
          if ((data as { index: number }).index !== read) t.fail(`result ${read} is out of order`)
          if (++read < 300) continue
          // Other queries still get through while this one is stalled.
          for (let before = -1; before < produced;) {
            before = produced
            for (const _ of range(10)) await caller.first({ type, data: 'ping' })
          }
          break
        }
        t.ok(produced < 1500, `${produced} results were produced`)
        await until('the handler is aborted', () => aborts === 1)
      }
    )
  }

  await t.test('a subscription query gets the initial result first, and then its own updates', async t => {
    const { queries } = await open(t)
    const type = unique('Seats')
    const registration = await queries.handle(type, async ({ data }) => {
      await registration.emit(`early ${data}`, query => query.data === data)
      return `initial ${data}`
    })
    const follow = async (data: string, started: () => void) => {
      const seen: string[] = []
      for await (const update of caller.subscribe({ type, data })) {
        seen.push(`${update.data}${update.isInitial ? '!' : ''}`)
        started()
      }
      return seen
    }
    const started = [gate(), gate()]
    const following = [follow('a', started[0]!.open), follow('b', started[1]!.open)]
    await Promise.all(started.map(({ opened }) => opened))
    await registration.emit('only b', ({ data }) => data === 'b')
    await registration.emit('both')
    await registration.complete()
    t.strictSame(await Promise.all(following), [
      ['initial a!', 'early a', 'both'],
      ['initial b!', 'early b', 'only b', 'both']
    ])
  })

  await t.test('a subscriber that falls too far behind continues with a new initial result', async t => {
    const errors: unknown[] = []
    const subscriber = await open(t, 'classic', { onError: error => errors.push(error) })
    const { queries } = await open(t)
    const type = unique('Counter')
    let count = 0
    const registration = await queries.handle(type, () => count)
    const initialResults: unknown[] = []
    for await (const { data, isInitial } of subscriber.queries.subscribe({ type })) {
      if (isInitial && initialResults.push(data) === 2) break
      while (count < 4200) await registration.emit(++count)
      // The reply follows the updates, so the server has seen them all.
      if (isInitial) await caller.first({ type })
    }
    t.strictSame(initialResults, [0, 4200])
    t.match(errors, [{ message: /too slow/ }])
  })

  await t.test('leaving the loop ends the subscription query for its handler', async t => {
    const { queries } = await open(t)
    const type = unique('Seats')
    const registration = await queries.handle(type, () => 0)
    await collect(caller.subscribe({ type }), 1)
    await until('the handler has no subscriber', async () => {
      let subscribers = 0
      await registration.emit(0, () => ++subscribers < 0)
      return subscribers === 0
    })
    t.pass('the subscriber is gone')
  })
}
