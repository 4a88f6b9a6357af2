import t from 'tap'
import { schedulerService } from '../../plugins/eventstore/schedules/scheduler-service.js'
import { DELIVERY_BYTES_MAX } from '../../src/eventstore/core/append/append-limits.js'
import { UNCHECKPOINTED_BYTES_MAX } from '../../src/eventstore/core/apply-throttle.js'
import { encodeEventSignals } from '../../src/eventstore/features/streams/event-signals.js'
import {
  aggregateFeature,
  type ContextStore,
  checkDeliverableSize,
  dcbFeature,
  keyedSnapshotFeature,
  scheduleFeature,
  snapshotFeature
} from '../../src/eventstore/index.js'
import { Event as DcbEvent } from '../../src/wire/generated/dcb.js'
import { Event } from '../../src/wire/generated/event.js'
import { StreamRequest } from '../../src/wire/generated/persistent-streams.js'
import { splitBatch } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  ENTRIES_MAX,
  encodeMessage,
  readEventContent,
  toClassicEvent,
  toDcbEvent,
  withInt64,
  wrapMessage
} from '../../src/wire/index.js'
import { appendRequest, tagsRequest } from '../support/dcb-messages.js'
import { DcbPort, dcbServiceOf } from '../support/dcb-port.js'
import { interceptionWith, NO_INTERCEPTION } from '../support/interception.js'
import { append, commit, dcbDisk } from './dcb/dcb-fixture.js'
import { runPendingWork, StreamFixture } from './streams/stream-fixture.js'
import { Member } from './transfer-fixture.js'

const MiB = 1024 * 1024
const TOO_LARGE = { code: 'AXONIQ-2001' }
const MALFORMED = { name: 'MalformedMessageError' }
const LARGE_STORE = { limits: { eventsMax: 1000, transactionBytesMax: 16 * MiB }, segmentBytesMax: 16 * MiB }

/** Encodes a length-delimited field. */
const field = (number: number, ...parts: (Buffer | string)[]) =>
  wrapMessage(number, Buffer.concat(parts.map(part => Buffer.from(part))))
const repeat = (bytes: Buffer, times: number): Buffer => Buffer.alloc(bytes.length * times, bytes)
const text = (length: number) => 'x'.repeat(length)

t.test('nothing is stored that a reader could not decode or afford', async t => {
  const { store, eventStore } = await Member.open(dcbDisk(undefined, LARGE_STORE))
  const scheduler = new DcbPort(
    schedulerService(eventStore, { interception: NO_INTERCEPTION, messageBytesMax: MiB })
  )
  const schedules = store.feature(scheduleFeature)
  const ways: Record<string, [metaDataField: number, store: (message: Buffer) => Promise<unknown>]> = {
    'classic event': [7, event => store.feature(aggregateFeature).append([event])],
    'classic snapshot': [7, event => store.feature(snapshotFeature).append(event)],
    'classic schedule': [7, event => schedules.schedule(1e15, event)],
    'DCB event': [6, event => commit(store, [field(2, field(1, event))])],
    'DCB schedule': [6, event => scheduler.call('DcbEventScheduler/ScheduleEvent', field(2, event))],
    'DCB snapshot': [
      5,
      snapshot => store.feature(keyedSnapshotFeature).add(Buffer.of(1), { sequence: 0n, snapshot }, true)
    ]
  }
  for (const [name, [metaDataField, put]] of Object.entries(ways)) {
    await t.rejects(put(Buffer.of(8, 127)), MALFORMED, `${name}: wrong wire type`)
    await t.rejects(put(repeat(field(1), 102)), TOO_LARGE, `${name}: repeated field`)
    await t.rejects(
      put(repeat(field(metaDataField, field(2)), ENTRIES_MAX + 1)),
      TOO_LARGE,
      `${name}: entries`
    )
  }
  await t.rejects(commit(store, [field(2, field(2, Buffer.of(8, 1)))]), MALFORMED, 'a tag')
  const classic = (...events: Buffer[]) => store.feature(aggregateFeature).append(events)
  await t.rejects(classic(field(4, text(1001))), /aggregate type may have at most 1000 bytes/)
  const longIds = [0, 1, 2, 3, 4].map(i => Buffer.concat([field(2, text(17_000), `${i}`), field(4, 'T')]))
  await t.rejects(classic(...longIds), /at most 4 aggregates/)
  const full = repeat(field(7, field(2)), ENTRIES_MAX)
  await t.rejects(classic(...Array<Buffer>(105).fill(full)), /at most 1048576 metadata entries/)
  t.equal(store.lastToken(), -1)
  t.equal(schedules.count, 0)
  const tagged = field(2, field(1, repeat(field(6), ENTRIES_MAX)), field(2, field(1, 'key')))
  t.equal(await commit(store, [tagged]), 0, 'tags do not count as metadata entries')
})

t.test('both the input and the output of an interceptor are validated', async t => {
  const { eventStore } = await Member.open(dcbDisk(undefined, LARGE_STORE))
  let calls = 0
  const interception = interceptionWith({
    append: ([event]) => {
      event!.setMetaData('user', 'someone')
      calls++
    }
  })
  const port = new DcbPort(dcbServiceOf(eventStore, { interception }))
  const scheduler = new DcbPort(schedulerService(eventStore, { interception, messageBytesMax: MiB }))
  await t.rejects(
    scheduler.call('DcbEventScheduler/ScheduleEvent', field(2, repeat(field(6), 20_000))),
    TOO_LARGE
  )
  t.equal(calls, 0)
  await t.rejects(port.call('/Append', field(2, field(1, repeat(field(6), ENTRIES_MAX)))), TOO_LARGE)
  t.equal(calls, 1)
})

t.test('an event must fit in a message in every form that a reader gets', async t => {
  const entries = Array.from({ length: 100 }, (_, i) => field(6, field(1, `${i}`)))
  const dcbEvent = Buffer.concat([field(5, text(1000)), ...entries])
  const tagged = Buffer.concat([Buffer.of(0), field(1, dcbEvent)])
  const binary = field(7, field(2, field(5, field(3, Buffer.alloc(1000, 0xff)))))
  t.doesNotThrow(() => checkDeliverableSize('snapshot', dcbEvent, 1800))
  t.throws(() => checkDeliverableSize('taggedEvent', tagged, 1800), /translated/)
  t.throws(() => checkDeliverableSize('classicEvent', binary, 3000), /translated/)
  t.doesNotThrow(() => checkDeliverableSize('classicEvent', binary, 3200))

  const event = field(6, field(3, text(3 * MiB)))
  const token = 2 ** 35 - 1
  const numbered = withInt64(event, 24, token)
  const signal = splitBatch(
    encodeEventSignals([{ event: numbered, segment: 255, token, isReplay: true }])
  )[0]!
  t.ok(signal.length - event.length <= DELIVERY_BYTES_MAX, 'the largest envelope is accounted for')

  const { store } = await Member.open(dcbDisk())
  await append(store, [{ id: 'a', name: 'A', tags: [], payloadBytes: 800 }])
  const { tags } = store.feature(dcbFeature)
  await t.rejects(tags.add(tagsRequest(0, [`key=${text(200)}`]), 1000), /with the new tag/)
  await t.resolves(tags.add(tagsRequest(0, ['key=short']), 1000))
})

t.test('events beyond the limits, which earlier releases stored, can still be read', async t => {
  const keys = Array.from({ length: ENTRIES_MAX + 5 }, (_, i) => `${i}`)
  const entries = keys.map(key => field(6, field(1, key), field(2, `v${key}`)))
  const tagged = field(1, repeat(field(3, 'old'), 1000), field(3, 'Name'), Buffer.concat(entries))
  const classic = toClassicEvent(tagged, 0)
  t.equal(decodeMessage(Event, classic).payload?.type, 'Name')
  const { metadata } = decodeMessage(DcbEvent, toDcbEvent(classic))
  t.ok(
    keys.every(key => metadata[key] === `v${key}`),
    'translation keeps every entry'
  )
  const shown = readEventContent(classic).metaData(ENTRIES_MAX)
  t.same([shown.size, shown.get('myelin.omitted-entries')], [ENTRIES_MAX + 1, 5n])
  t.ok(toClassicEvent(field(1, repeat(field(6), 100_000)), 0).length < 100, 'copies of an entry are dropped')
  const payloads = Buffer.concat([repeat(field(6), 100_000), field(6, field(1, 'Type'))])
  t.equal(decodeMessage(DcbEvent, toDcbEvent(payloads)).name, 'Type')
})

t.test('translation omits the metadata entries beyond twice the limit, and counts them', t => {
  const entries = (number: number, value: Buffer | string) =>
    Buffer.concat(
      Array.from({ length: 2 * ENTRIES_MAX + 7 }, (_, i) => field(number, field(1, `${i}`), field(2, value)))
    )
  const { metadata } = decodeMessage(DcbEvent, toDcbEvent(entries(7, field(1, 'v'))))
  t.same([Object.keys(metadata).length, metadata['myelin.omitted-entries']], [2 * ENTRIES_MAX + 1, '7'])
  const classic = readEventContent(toClassicEvent(field(1, entries(6, 'v')), 0)).metaData()
  t.same([classic.size, classic.get('myelin.omitted-entries')], [2 * ENTRIES_MAX + 1, '7'])
  t.end()
})

t.test('unknown and repeated fields are rejected before anything translates or parses them', async t => {
  const { eventStore, store } = await Member.open(dcbDisk(undefined, LARGE_STORE))
  const repeated = { code: 'AXONIQ-2001', message: /unknown or set more than once/ }
  const scheduler = new DcbPort(
    schedulerService(eventStore, { interception: NO_INTERCEPTION, messageBytesMax: MiB })
  )
  await t.rejects(scheduler.call('DcbEventScheduler/ScheduleEvent', repeat(field(2), 102)), repeated)
  t.throws(() => checkDeliverableSize('classicEvent', repeat(field(6), 200), 1000), repeated)
  await t.rejects(
    scheduler.call('DcbEventScheduler/ScheduleEvent', field(2, repeat(field(1), 200))),
    repeated
  )
  const criterion = field(2, repeat(field(1), 102))
  t.throws(() => store.feature(dcbFeature).reads.decodeSelection(criterion), repeated)
  await t.rejects(commit(store, [field(1, criterion)]), repeated)
})

/** Returns a function that gives the size of the entries proposed since this call. */
function countLogBytes(store: ContextStore): () => number {
  let bytes = 0
  const propose = store.propose.bind(store)
  store.propose = entry => {
    bytes += entry.length
    return propose(entry)
  }
  return () => bytes
}

t.test('large tags are copied into the log at most once per event', async t => {
  const { store } = await Member.open(dcbDisk(undefined, LARGE_STORE))
  const all = Array.from({ length: 20 }, (_, i) => `key${i}=${text(5000)}`)
  await commit(store, [appendRequest([{ id: 'a', name: 'A', tags: all }])])
  const { tags } = store.feature(dcbFeature)
  const logBytes = countLogBytes(store)
  await Promise.all(all.map(() => tags.remove(tagsRequest(0, ['absent=1']))))
  t.equal(logBytes(), 0, 'a change without effect is not logged')
  await Promise.all(all.map((_, i) => tags.add(tagsRequest(0, [`added=${i}`]))))
  await tags.remove(tagsRequest(0, [all[0]!]))
  t.ok(logBytes() < 120_000, `${logBytes()} bytes`)
  t.equal((await tags.get(tagsRequest(0, []))).length, 39)
})

t.test('small entries that rewrite large values wait for a checkpoint', async t => {
  const member = await Member.open(dcbDisk(undefined, LARGE_STORE))
  const { overlay } = member.store.state
  const snapshots = member.store.feature(keyedSnapshotFeature)
  const keys = Array.from({ length: 24 }, (_, i) => Buffer.of(i))
  for (const key of keys)
    await snapshots.add(key, { sequence: 5n, snapshot: field(3, Buffer.alloc(2 * MiB)) }, true)
  // The first call may join a checkpoint that is in progress.
  for (let i = 0; i < 2; i++) await member.checkpoint()
  const { writtenBytes, flushedBytes } = overlay
  for (const _ of keys) await snapshots.delete(keys[0]!, 1n)
  t.ok(overlay.writtenBytes - writtenBytes > 2 * UNCHECKPOINTED_BYTES_MAX)
  t.equal(
    overlay.flushedBytes,
    flushedBytes,
    'rewriting one key takes no more memory, and needs no checkpoint'
  )
  for (const key of keys) await snapshots.delete(key, 1n)
  t.ok(overlay.unfrozenBytes <= 1.5 * UNCHECKPOINTED_BYTES_MAX, `${overlay.unfrozenBytes} bytes`)
})

t.test('the error texts of a stream have a total size limit, and no error is lost', async t => {
  const fixture = await StreamFixture.open({ segments: 256 })
  const { call } = await fixture.connect()
  const error = `failed\u0000${'€'.repeat(2000)}`
  for (let segment = 0; segment < 256; segment++)
    call.send(
      encodeMessage(StreamRequest, {
        request: { $case: 'error', value: { suspect: undefined, segment, error } }
      })
    )
  await runPendingWork()
  const errors = fixture.segments.map(segment => segment.error)
  t.equal(errors[0], `failed ${'€'.repeat(331)}`)
  t.ok(errors.every(each => each.startsWith('failed €')))
  t.ok(Buffer.byteLength(errors.join('')) <= 16_384)
})
