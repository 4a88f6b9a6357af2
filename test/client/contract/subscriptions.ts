import type { Test } from 'tap'
import { z } from 'zod'
import {
  type BatchHandler,
  type Client,
  defineEvent,
  rpcs,
  type SubscribeOptions
} from '../../../src/client/index.js'
import { ManualClock } from '../../../src/kernel/manual-clock.js'
import { streamProperties } from '../../support/stream-client.js'
import { until } from '../../support/until.js'
import { collect, failure, gate, range, unique } from '../support/helpers.js'
import type { OpenClient } from './open-client.js'

export async function testSubscriptions(t: Test, open: OpenClient): Promise<void> {
  const client = await open(t)
  const append = (...values: unknown[]) =>
    client.events.append(values.map(data => ({ type: 'Counted', data })))
  const start = ({ events }: Client, name: string, handle: BatchHandler, options: SubscribeOptions) => {
    const controller = new AbortController()
    const running = events.subscribe(name, handle, { ...options, signal: controller.signal })
    return () => {
      controller.abort()
      return running
    }
  }

  await t.test('a subscription finishes its batch when it stops, and continues after it', async t => {
    const name = unique('stream')
    const options = { from: await client.events.head(), batchSize: 10 }
    await append(...range(95))
    const batches: unknown[][] = []
    const slow = gate()
    const handle: BatchHandler = async events => {
      if (batches.push(events.map(({ data }) => data)) === 3) await slow.opened
    }
    const stopFirst = start(client, name, handle, options)
    await until('the third batch is being handled', () => batches.length === 3)
    const stopped = stopFirst()
    slow.open()
    await stopped
    t.equal(batches.length, 3)
    const stopSecond = start(client, name, handle, options)
    await until('all events are handled', () => batches.flat().length >= 95)
    await stopSecond()
    t.strictSame(batches.flat(), range(95))
    t.ok(batches.every(batch => batch.length <= 10))
  })

  await t.test('a synchronous handler gets full batches in a replay, and a live event alone', async t => {
    const from = await client.events.head()
    await append(...range(1000).map(() => 'x'.repeat(2000)))
    const sizes: number[] = []
    const handled = () => sizes.reduce((sum, size) => sum + size, 0)
    // No timer fires, so a slow machine shortens no batch, and an event that waited for more would never be handled.
    const timeless = await open(t, 'classic', { clock: new ManualClock() })
    const stop = start(timeless, unique('stream'), batch => sizes.push(batch.length), { from })
    await until('the replay is over', () => handled() === 1000)
    t.strictSame(sizes, Array(10).fill(100))
    await append('live')
    await until('the live event is handled', () => handled() === 1001)
    await stop()
  })

  await t.test('an existing stream refuses options that it has never had', async t => {
    const streamId = unique('stream')
    const from = await client.events.head()
    await append('unhandled', 'unhandled')
    const join = (options: SubscribeOptions) => {
      const controller = new AbortController()
      const leave = () => {
        controller.abort()
        throw new Error('The events are left for the next subscriber')
      }
      return client.events.subscribe(streamId, leave, { ...options, signal: controller.signal })
    }
    const original = { from, segments: 1, policy: { name: 'SequentialPolicy' }, filter: 'token >= 0' }
    const changed = { from: from + 1, segments: 2, policy: { name: 'FullConcurrencyPolicy' }, filter: '' }
    await join(original)
    for (const [option, value] of Object.entries(changed))
      await t.rejects(join({ ...original, [option]: value }), {
        code: 'AXONIQ-2311',
        message:
          option === 'filter'
            ? /another filter.*Subscribe under a new name/
            : new RegExp(`"${option}" would be ignored. Omit the option, or`)
      })
    await t.resolves(join({}))
    await t.resolves(join({ ...changed, strict: false }))

    const { UpdateStream, ResetStream } = rpcs.PersistentStreamService
    const change = { $case: 'split' as const, value: { segments: 2, policy: [changed.policy.name] } }
    await collect(client.call(rpcs.StreamControl.ChangeStream, [{ streamId, change }]))
    await collect(client.call(UpdateStream, [{ streamId, segments: 3 }]))
    const reset = (value: number) =>
      collect(client.call(ResetStream, [{ streamId, options: { type: { $case: 'position', value } } }]))
    await reset(changed.from)
    for (const options of [original, { ...changed, filter: undefined }, { segments: 3 }])
      await t.resolves(join(options), "an operator's change locks nobody out")
    await t.rejects(join({ segments: 4 }), /segment count of 3.*myelin streams resize/)
    for (const i of range(40)) await reset(from + 40 - i)
    await t.resolves(join(original))
    await t.rejects(join({ from: from + 22 }), /"from"/, 'the list of former values is bounded')
  })

  await t.test(
    'a stream that an import has created accepts the start that the application names',
    async t => {
      const streamId = unique('stream')
      const initializationProperties = streamProperties({ initialPosition: await client.events.head() })
      await collect(
        client.call(rpcs.PersistentStreamService.CreateStream, [{ streamId, initializationProperties }])
      )
      await append('unhandled')
      const handled = new AbortController()
      await t.resolves(
        client.events.subscribe(streamId, () => handled.abort(), { from: 'head', signal: handled.signal })
      )
    }
  )

  await t.test('a filtered stream reports its position behind handled and unmatched events', async t => {
    const { events } = await open(t, 'dcb')
    const type = unique('Wanted')
    const from = await events.head()
    await events.append([{ type: 'Other' }, { type }, { type: 'Other' }])
    const log: unknown[] = []
    let history = ''
    const onPosition = async (position: number, latest: string) => {
      history = latest
      log.push(position - from)
      if (position === from + 3) await events.append([{ type: 'Other' }])
      if (position === from + 4) throw new Error('enough')
    }
    const criteria = [{ types: [type] }]
    await t.rejects(async () => {
      for await (const event of events.stream({ from, criteria, onPosition })) log.push(event.type)
    }, /enough/)
    t.strictSame(log, [type, 2, 3, 4])
    t.equal(Number.parseInt(history, 10), from + 4)
    t.match(await collect(events.stream({ from, criteria, history }), 1), [{ type }])
    await t.rejects(collect(events.stream({ history: 'nonsense' }), 1), /history is malformed/)
  })

  await t.test('a batch is repeated while its handler throws', async t => {
    const errors: unknown[] = []
    const failing = await open(t, 'classic', { onError: error => errors.push(error) })
    const from = await client.events.head()
    await append('poison')
    const seen: unknown[] = []
    const handle: BatchHandler = ([event]) => {
      if (seen.push(event?.data) < 3) throw new Error('not yet')
    }
    const stop = start(failing, unique('stream'), handle, { from })
    await until('the third attempt', () => seen.length === 3)
    await append('next')
    await until('the next event', () => seen.length === 4)
    await stop()
    t.strictSame(seen, ['poison', 'poison', 'poison', 'next'])
    t.match(errors, [{ message: 'not yet' }, { message: 'not yet' }])
  })

  await t.test('parkWhen parks only the event that fails its batch', async t => {
    const failing = await open(t, 'classic', { onError: () => {} })
    const from = await client.events.head()
    await append(...range(20))
    const seen: unknown[] = []
    const asked: unknown[] = []
    const handle: BatchHandler = events => {
      if (events.some(({ data }) => data === 13)) throw new Error('unlucky')
      seen.push(...events.map(({ data }) => data))
    }
    const stop = start(failing, unique('stream'), handle, {
      from,
      parkWhen: ({ event, attempts }) => asked.push([event.data, attempts]) >= 2
    })
    await until('the last event', () => seen.includes(19))
    await stop()
    t.strictSame(seen, range(20).toSpliced(13, 1))
    t.strictSame(asked.slice(0, 2), [
      [13, 1],
      [13, 2]
    ])
  })

  await t.test('a newer event is never parked, and goes to a subscriber that knows it', async t => {
    const errors: unknown[] = []
    const outdated = await open(t, 'classic', { onError: error => errors.push(error) })
    const name = unique('stream')
    const options = { from: await client.events.head(), parkWhen: () => true }
    const Counted = defineEvent('Counted', { schema: z.number() })
    const seen: unknown[] = []
    await client.events.append([Counted(1), { type: 'Counted', version: '2', data: 2 }, Counted(3)])
    const parse: BatchHandler = async batch => seen.push(...(await Promise.all(batch.map(Counted.parse))))
    const stopOutdated = start(outdated, name, parse, options)
    await until('it has failed repeatedly', () => errors.length >= 5)
    const stopCurrent = start(client, name, batch => seen.push(...batch.map(({ data }) => data)), options)
    await until('the last event', () => seen.includes(3))
    await Promise.all([stopOutdated(), stopCurrent()])
    t.strictSame(seen, [1, 2, 3])
  })

  await t.test('two subscribers share the segments, and get only what passes the filter', async t => {
    const name = unique('stream')
    const options = {
      from: await client.events.head(),
      segments: 4,
      policy: { name: 'FullConcurrencyPolicy' },
      filter: 'payloadType = "Counted"'
    }
    const seen: unknown[][] = [[], []]
    const join = (subscriber: Client, i: number) =>
      start(subscriber, name, events => seen[i]!.push(...events.map(({ data }) => data)), options)
    const stops = [join(client, 0), join(await open(t), 1)]
    let count = 0
    await until('both handle events', async () => {
      await client.events.append([{ type: 'Ignored' }])
      await append(...range(8).map(() => count++))
      return seen.every(values => values.length > 0)
    })
    await until('all events are handled', () => seen.flat().length >= count)
    await Promise.all(stops.map(stop => stop()))
    t.strictSame(
      (seen.flat() as number[]).sort((a, b) => a - b),
      range(count)
    )
  })

  await t.test('a subscription fails if its filter is invalid, or its stream is deleted', async t => {
    const invalid = client.events.subscribe(unique('stream'), () => {}, { filter: '(' })
    t.match(await failure(invalid), { code: 'AXONIQ-2511' })
    const streamId = unique('stream')
    let isHandling = false
    const ended = failure(client.events.subscribe(streamId, () => (isHandling = true), { from: 'head' }))
    await until('the stream is open', async () => (await append(0)) && isHandling)
    await collect(client.call(rpcs.PersistentStreamService.DeleteStream, [{ streamId }]))
    t.match(await ended, { message: /has been deleted/ })
  })
}
