import assert from 'node:assert'
import t, { type Test } from 'tap'
import { rpcs } from '../../../src/client/index.js'
import { RetaggedEvents } from '../../../src/eventstore/features/streams/retagged-events.js'
import { collect, gate, range } from '../../client/support/helpers.js'
import { testServer } from '../../support/test-server.js'
import { until } from '../../support/until.js'

const CUSTOMERS = 10
const customerOf = (token: number) => `c${token % CUSTOMERS}`
const byCustomer = (tokens: number[]) => tokens.toSorted((a, b) => (a % CUSTOMERS) - (b % CUSTOMERS))

async function start(t: Test) {
  const server = await testServer(t, { dcb: true })
  const { client } = server
  const { events } = client
  const retag = (rpc: 'AddTags' | 'RemoveTags', sequence: number, key: string, value: string) => {
    const tag = [{ key: Buffer.from(key), value: Buffer.from(value) }]
    return collect(client.call(rpcs.DcbEventStore[rpc], [{ sequence, tag }]))
  }
  return {
    run: server.run,
    retag,
    addCustomers: (tokens: number[]) =>
      Promise.all(tokens.map(token => retag('AddTags', token, 'customer', customerOf(token)))),
    append: (
      tokens: number[],
      tagsOf = (token: number): Record<string, string> => ({ customer: customerOf(token) })
    ) => events.append(tokens.map(token => ({ type: 'Moved', data: token, tags: tagsOf(token) }))),
    /** Returns the tokens in the order in which they are handled. Segment 0 is slower than the others, and waits for `held`. */
    subscribe(held?: () => Promise<unknown>) {
      const handled: number[] = []
      const stop = new AbortController()
      const running = events.subscribe(
        's',
        async (batch, { segment }) => {
          if (segment === 0) await held?.()
          if (segment === 0) for (const _ of range(3)) await events.head()
          handled.push(...batch.map(({ position }) => position))
        },
        { segments: 4, policy: { tag: 'customer' }, signal: stop.signal }
      )
      return {
        handled,
        async finish(count: number) {
          await until('all are handled', () => handled.length >= count)
          stop.abort()
          await running
          return byCustomer(handled)
        }
      }
    }
  }
}

// The tests mostly wait for their servers.
t.jobs = 3

t.test("a customer's events stay in order if their tags were changed before the stream began", async t => {
  const { append, addCustomers, retag, subscribe } = await start(t)
  // Events without the tag, then a mix, then some with the wrong customer, and then correct ones.
  const isUntagged = (token: number) => token < 30 || (token < 60 && token % 3 === 0)
  const isWrong = (token: number) => token >= 60 && token < 70
  await append(range(100), token =>
    isUntagged(token) ? { shop: 's' } : { customer: isWrong(token) ? 'a' : customerOf(token) }
  )
  await addCustomers(range(100).filter(token => isUntagged(token) || isWrong(token)))
  for (const token of range(100).filter(isWrong)) await retag('RemoveTags', token, 'customer', 'a')
  t.strictSame(await subscribe().finish(100), byCustomer(range(100)))
})

t.test('so do events that get the tag while they are being handled, also in a replay', async t => {
  const { append, addCustomers, subscribe, run } = await start(t)
  const [arrival, release] = [gate(), gate()]
  const stream = subscribe(() => {
    arrival.open()
    return release.opened
  })
  await append(range(20), () => ({ shop: 's' }))
  await arrival.opened
  await addCustomers(range(20))
  await append(range(40).slice(20))
  release.open()
  t.strictSame(await stream.finish(40), byCustomer(range(40)))

  await run('streams', 'reset', 's', '--to', 'tail', '--yes')
  t.strictSame(await subscribe().finish(40), byCustomer(range(40)))
})

t.test('a change that leaves an event in its segment holds up no other segment', async t => {
  const { append, retag, subscribe } = await start(t)
  await append(range(40), token => (token < 20 ? { shop: 's' } : { customer: customerOf(token) }))
  for (const token of range(40)) await retag('AddTags', token, 'region', 'north')
  const release = gate()
  const stream = subscribe(() => release.opened)
  await until('the other segments advance', () => stream.handled.includes(39) || stream.handled.includes(38))
  release.open()
  t.equal((await stream.finish(40)).length, 40)
})

t.test(
  'under random progress, changes and restarts, no key is in two segments at once, and none waits for ever',
  async t => {
    const [SEGMENTS, EVENTS, BATCH] = [3, 120, 16]
    let seed = 1
    const random = (below: number) => {
      seed = (seed * 48271) % 2147483647
      return seed % below
    }
    for (const _ of range(100)) {
      const hashes = range(EVENTS).map(() => random(9))
      const keys = new Map<number, number>()
      const log: number[] = []
      const changes = {
        get changeCount() {
          return log.length
        },
        hasChangesFrom: (from: number) => log.some(token => token >= from),
        tokenOfChange: async (change: number) => log[change]!,
        async *retagged(from: number, to: number) {
          for (let token = from; token < to; token++)
            if (keys.has(token)) yield { token, tags: Buffer.of(keys.get(token)!) }
        }
      }
      const read = async (firstToken: number) => ({
        firstToken,
        hashes: hashes.slice(firstToken, firstToken + BATCH),
        rehash: (_: number, tags: Buffer) => tags[0]!
      })
      const keyOf = (token: number) => keys.get(token) ?? hashes[token]!
      /** The first token that each segment has not handled. */
      const next = Array<number>(SEGMENTS).fill(0)
      const isHandled = (token: number) => token < next[hashes[token]! % SEGMENTS]!
      let retagged = new RetaggedEvents(changes, SEGMENTS)
      for (let step = 0; Math.min(...next) < EVENTS; step++) {
        assert(step < 10_000, 'the segments wait for each other')
        if (random(50) === 0) retagged = new RetaggedEvents(changes, SEGMENTS)
        if (random(8) === 0) {
          const token = random(EVENTS)
          keys.set(token, random(9))
          // Some bursts are too long to be looked up.
          log.push(...Array(random(20) === 0 ? 1001 : 1).fill(token))
        }
        const [segment, first] = [random(SEGMENTS), Math.min(...next)]
        const token = next[segment]!
        if (token >= Math.min(EVENTS, retagged.blockedFrom(first))) continue
        await retagged.scan(first, Math.min(EVENTS, token + BATCH), read)
        if (token >= retagged.clearBefore(first)) continue
        if (hashes[token]! % SEGMENTS === segment)
          assert(range(token).every(earlier => isHandled(earlier) || keyOf(earlier) !== keyOf(token)))
        next[segment]!++
      }
    }
    t.pass('every order was right')
  }
)
