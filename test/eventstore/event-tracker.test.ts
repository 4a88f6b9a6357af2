import t from 'tap'
import { EventTracker } from '../../src/eventstore/core/read/event-tracker.js'
import { EventSendQueue, TailNotifier } from '../../src/eventstore/core/read/tail-notifier.js'
import { ManualClock, systemClock } from '../../src/kernel/index.js'
import type { EventRun } from '../../src/storage/index.js'
import { Event, EventWithToken } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { sendEach } from './batches.js'

/** Holds events in memory, and records the tokens that one tracker has sent. */
class Fixture {
  readonly events: Buffer[] = []
  readonly tail = new TailNotifier(systemClock)
  readonly clock = new ManualClock()
  readonly sent: number[] = []
  /** The memory of each sent message. */
  readonly buffers: ArrayBufferLike[] = []
  ended: unknown[] = []
  accepts = true
  isAsync = false
  /** Bytes of events that the stream may hold at once. */
  capacity = Number.POSITIVE_INFINITY
  beforeRead: (() => void) | undefined

  append(type = 'wanted', count = 1): void {
    for (let i = 0; i < count; i++) this.events.push(event(type))
    this.tail.notify()
  }

  track(fromToken: number, blacklistedSendAfter = 1000): EventTracker {
    const source = {
      nextToken: () => this.events.length,
      cursor: (from: number) => this.#cursor(from),
      tail: this.tail,
      clock: this.clock
    }
    const sink = {
      send: sendEach(message => {
        this.sent.push(decodeMessage(EventWithToken, message).token)
        this.buffers.push(message.buffer)
        return this.accepts
      }),
      hasCapacityFor: (bytes: number) => bytes <= this.capacity,
      end: (error?: unknown) => void this.ended.push(error)
    }
    return new EventTracker(
      source,
      sink,
      { newPermitsTimeoutMs: 120_000, blacklistedSendAfter },
      fromToken,
      () => {}
    )
  }

  #cursor(from: number) {
    let next = from
    return {
      nextEncoded: (_encoding: unknown, { countMax }: { countMax: number }): EventRun | Promise<EventRun> => {
        this.beforeRead?.()
        const run = { firstToken: next, events: this.events.slice(next, next + countMax) }
        next += run.events.length
        return this.isAsync ? Promise.resolve(run) : run
      },
      close: () => {}
    }
  }
}

function event(type: string): Buffer {
  return encodeMessage(Event, {
    messageIdentifier: '',
    aggregateIdentifier: '',
    aggregateSequenceNumber: 0,
    aggregateType: '',
    timestamp: 0,
    payload: { type, revision: '1', data: Buffer.alloc(0) },
    metaData: {},
    snapshot: false
  })
}

async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise(resolve => setImmediate(resolve))
}

const tokens = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

for (const isAsync of [false, true]) {
  t.test(
    `stored events come first, then new ones, without gaps or duplicates (${isAsync ? 'from disk' : 'from memory'})`,
    async t => {
      const fixture = new Fixture()
      fixture.isAsync = isAsync
      fixture.append('wanted', 700)
      fixture.track(0).start(10_000)
      await settle()
      fixture.append('wanted', 3)
      await settle()
      fixture.append()
      await settle()
      t.same(fixture.sent, tokens(0, 704))
    }
  )
}

t.test('a stream sends exactly as many events as it has permits', async t => {
  const fixture = new Fixture()
  fixture.append('wanted', 100)
  const tracker = fixture.track(0)
  tracker.start(7)
  await settle()
  t.same(fixture.sent, tokens(0, 7))
  tracker.addPermits(3)
  await settle()
  t.same(fixture.sent, tokens(0, 10))
})

t.test('a stream that starts after the last event waits until its first token exists', async t => {
  const fixture = new Fixture()
  fixture.append('wanted', 2)
  fixture.track(5).start(100)
  await settle()
  fixture.append('wanted', 3)
  await settle()
  t.same(fixture.sent, [])
  fixture.append('wanted', 2)
  await settle()
  t.same(fixture.sent, [5, 6])
})

t.test('blacklisted events use no permit, and one is sent after a number of them were skipped', async t => {
  const fixture = new Fixture()
  fixture.append('ignored', 25)
  fixture.append('wanted')
  const tracker = fixture.track(0, 10)
  tracker.blacklist('ignored', '1')
  tracker.blacklist('wanted', '2')
  tracker.start(3)
  await settle()
  t.same(fixture.sent, [10, 21, 25])
})

t.test('the last blacklisted event is sent on request, and no event twice', async t => {
  const fixture = new Fixture()
  const tracker = fixture.track(0, 10)
  tracker.blacklist('ignored', '1')
  tracker.start(100)
  for (const [type, count] of [
    ['ignored', 3],
    ['ignored', 0],
    ['wanted', 1],
    ['ignored', 2]
  ] as const) {
    fixture.append(type, count)
    await settle()
    tracker.sendLastSkipped()
    tracker.sendLastSkipped()
    await settle()
  }
  t.same(fixture.sent, [2, 3, 5])
})

t.test('a stream without permits is closed after the timeout, and not before', async t => {
  const fixture = new Fixture()
  fixture.append('wanted', 5)
  const tracker = fixture.track(0)
  tracker.start(5)
  await settle()
  fixture.clock.advance(119_999)
  t.same(fixture.ended, [])
  tracker.addPermits(1)
  fixture.append()
  await settle()
  fixture.clock.advance(119_999)
  t.same(fixture.ended, [])
  fixture.clock.advance(1)
  t.match(fixture.ended, [{ code: 'AXONIQ-0001' }])
})

t.test('backpressure pauses the stream until the transport drains', async t => {
  const fixture = new Fixture()
  fixture.accepts = false
  fixture.append('wanted', 2000)
  const tracker = fixture.track(0)
  tracker.start(10_000)
  await settle()
  t.equal(fixture.sent.length, 500, 'a full transport receives no further batch')
  fixture.accepts = true
  tracker.resume()
  await settle()
  t.same(fixture.sent, tokens(0, 2000))
})

t.test('a stopped tracker neither sends nor waits for events', async t => {
  const fixture = new Fixture()
  const tracker = fixture.track(0)
  tracker.start(10)
  await settle()
  t.equal(fixture.tail.size, 1)
  tracker.stop()
  t.equal(fixture.tail.size, 0)
  fixture.append()
  await settle()
  t.same(fixture.sent, [])
})

t.test('a tracker that is stopped before its scheduled round reads no events', async t => {
  const fixture = new Fixture()
  const early = fixture.track(0)
  early.start(10)
  early.stop()
  await settle()
  t.equal(fixture.tail.size, 0)
  fixture.accepts = false
  fixture.append('wanted', 505)
  const behind = fixture.track(0)
  behind.start(1000)
  await settle()
  behind.resume()
  behind.stop()
  await settle()
  t.same(fixture.sent, tokens(0, 500))
})

t.test('excluded payload types use bounded memory, regardless of their length', async t => {
  const fixture = new Fixture()
  const types = Array.from({ length: 6 }, (_, i) => `${i}`.repeat(1024 * 1024))
  const tracker = fixture.track(0)
  for (const type of types) {
    fixture.append(type)
    tracker.blacklist(type, '1')
  }
  tracker.start(10)
  await settle()
  t.same(fixture.sent, [3, 4, 5])
})

t.test('closing the context completes the stream with OK', async t => {
  const fixture = new Fixture()
  const tracker = fixture.track(0)
  tracker.start(10)
  tracker.close()
  tracker.close()
  t.same(fixture.ended, [undefined])
})

t.test('streams send large events one at a time, yielding to the event loop in between', async t => {
  const scheduler = new EventSendQueue(systemClock)
  let order = ''
  const plan = (name: string) =>
    scheduler.add(() => {
      if (!order.includes(name)) plan(name)
      order += name
      scheduler.sent(1024 * 1024)
    })
  for (const name of 'abc') plan(name)
  for (const expected of ['ab', 'abca', 'abcabc']) {
    await new Promise(setImmediate)
    t.equal(order, expected)
  }
})

t.test('live streams send before replays, which still get one turn in each tick', async t => {
  const scheduler = new EventSendQueue(systemClock)
  let order = ''
  for (const name of 'ABCabcd')
    scheduler.add(() => {
      order += name
      scheduler.sent(1024 * 1024)
    }, name < 'a')
  for (const expected of ['abA', 'abAcdB', 'abAcdBC']) {
    await new Promise(setImmediate)
    t.equal(order, expected)
  }
})

t.test('streams share one copy of a large event, which is freed once none of them needs it', async t => {
  const fixture = new Fixture()
  fixture.append('x'.repeat(300_000), 2)
  for (const from of [0, 0, 1]) fixture.track(from).start(1)
  await settle()
  fixture.track(1).start(1)
  await settle()
  t.same(fixture.sent, [0, 0, 1, 1])
  t.same(
    fixture.buffers.map(buffer => fixture.buffers.indexOf(buffer)),
    [0, 0, 2, 3]
  )
})

t.test(
  'a stream reads nothing without memory for a batch, and waits at an event that needs more',
  async t => {
    const fixture = new Fixture()
    fixture.append('wanted', 4)
    fixture.capacity = 0
    const tracker = fixture.track(0)
    tracker.start(5)
    const resumeWith = async (capacity: number) => {
      fixture.capacity = capacity
      tracker.resume()
      await settle()
      return [fixture.sent, tracker.nextToken]
    }
    t.same(await resumeWith(1000), [[], 0])
    t.same(await resumeWith(550_000), [tokens(0, 4), 4])
    fixture.append('x'.repeat(600_000), 1)
    t.same(await resumeWith(550_000), [tokens(0, 4), 4])
    t.same(await resumeWith(700_000), [tokens(0, 5), 5], 'the wait used no permit')
  }
)

for (const when of ['queued', 'reading'])
  t.test(`a stream that is held while a batch is ${when} continues at the same token`, async t => {
    const fixture = new Fixture()
    fixture.append('wanted', 3)
    const tracker = fixture.track(0)
    tracker.start(10)
    if (when === 'queued') tracker.hold()
    else
      fixture.beforeRead = () => {
        fixture.beforeRead = undefined
        tracker.hold()
        throw new Error('the old state has been closed')
      }
    await settle()
    t.same(fixture.sent, [])
    tracker.release()
    await settle()
    t.same([fixture.sent, fixture.ended], [tokens(0, 3), []])
  })
