import t from 'tap'
import { schedulerService } from '../../../plugins/eventstore/schedules/scheduler-service.js'
import { SlowCheckMonitor } from '../../../src/eventstore/features/dcb/conditional-appends.js'
import { dcbFeature } from '../../../src/eventstore/index.js'
import { ManualClock, silentLogger, unlimitedReservation } from '../../../src/kernel/index.js'
import {
  AddSnapshotRequest,
  Event,
  GetLastSnapshotResponse,
  ScheduleEventRequest,
  SnapshottedSourceEventsResponse,
  SourceEventsResponse
} from '../../../src/wire/generated/dcb.js'
import type { StreamCall, StreamMethod } from '../../../src/wire/grpc/index.js'
import {
  decodeMessage,
  encodeMessage,
  GrpcStatus,
  type InterceptedEvent,
  readEmbeddedMessage,
  wrapMessage
} from '../../../src/wire/index.js'
import { append, dcbDisk, source } from '../../eventstore/dcb/dcb-fixture.js'
import { runPendingWork } from '../../eventstore/streams/stream-fixture.js'
import { Member } from '../../eventstore/transfer-fixture.js'
import { MIB, smallAdmission } from '../../support/admission.js'
import { appendRequest, sourceRequest, taggedEvent, tagsRequest } from '../../support/dcb-messages.js'
import { DcbPort, dcbServiceOf } from '../../support/dcb-port.js'
import { interceptionWith } from '../../support/interception.js'
import { eventually } from '../grpc/fixture.js'

const ALL = { from: 0, criteria: [] }
const ONE = { id: 'one', name: 'A', tags: ['a=1', 'b=1'] }
const KEY = Buffer.from('key')
const SNAPSHOT = { name: 'S', version: '1', payload: Buffer.from('state'), timestamp: 1, metadata: {} }
const addSnapshot = (sequence: number) =>
  encodeMessage(AddSnapshotRequest, { key: KEY, sequence, prune: true, snapshot: SNAPSHOT })

t.test('rejects invalid input with a clear error and changes nothing', async t => {
  const tags = { eventTagsMax: 2, transactionTagsMax: 5, tagBytesMax: 10, criteriaTermsMax: 3 }
  const { eventStore, store, machine } = await Member.open(
    dcbDisk(undefined, { tags, limits: { eventsMax: 4, transactionBytesMax: 2000 } })
  )
  machine.useFeatureVersion!(machine.featureVersionMax!)
  const port = new DcbPort(dcbServiceOf(eventStore, { messageBytesMax: 1000 }))
  await port.call('/Append', appendRequest([ONE]))
  const wide = { from: 0, criteria: [{ tags: ONE.tags }, { names: ['A', 'B'] }] }
  const bare = { ...ONE, tags: [] }
  const refusals: [string, RegExp, ...Buffer[]][] = [
    ['/Append', /only one condition/, appendRequest([ONE], ALL), appendRequest([], ALL)],
    ['/Append', /at most 2 tags/, appendRequest([ONE, { ...ONE, tags: [...ONE.tags, 'c=1'] }])],
    ['/Append', /at most 5 tags/, appendRequest([ONE, ONE, ONE])],
    ['/Append', /at most 10 bytes/, appendRequest([{ ...ONE, tags: ['12345=678901'] }])],
    ['/Append', /at most 3 tags and names/, appendRequest([ONE], wide)],
    ['/Append', /at most 4 events/, appendRequest(Array(5).fill(bare))],
    ['/Append', /at most 4 events/, ...Array<Buffer>(7).fill(Buffer.alloc(0))],
    ['/Append', /at most 2000 bytes/, appendRequest(Array(3).fill({ ...bare, payloadBytes: 700 }))],
    ['/Append', /would exceed the message size/, appendRequest([{ ...ONE, payloadBytes: 980 }])],
    ['/Append', /UTF-8/, wrapMessage(2, wrapMessage(1, wrapMessage(3, Buffer.of(0xff))))],
    ['/Append', /more than one event/, wrapMessage(2, Buffer.of(10, 0, 10, 0))],
    ['/Append', /exceeds the remaining bytes/, wrapMessage(2, wrapMessage(2, Buffer.of(10, 5)))],
    ['/Source', /at most 3 tags and names/, sourceRequest(wide)],
    ['/Stream', /at most 3 tags and names/, sourceRequest(wide)],
    ['/AddTags', /at most 2 tags/, tagsRequest(0, ['c=1'])],
    ['/AddTags', /exceeds the remaining bytes/, wrapMessage(2, Buffer.of(10, 5))],
    ['/AddTags', /has no event 1/, tagsRequest(1, ['c=1'])],
    ['/Add', /UTF-8/, wrapMessage(4, wrapMessage(1, Buffer.of(0xff)))]
  ]
  for (const [method, pattern, ...messages] of refusals)
    await t.rejects(port.call(method, ...messages), pattern, `${method} ${pattern}`)
  t.same(store.state.stateOf(dcbFeature).position, { head: 1, tagChanges: 0 })
  t.equal(port.memory.used, 0)
  await t.resolves(
    port.call(
      '/Append',
      appendRequest([], { ...ALL, from: 1 }),
      ...Array<Buffer>(4).fill(appendRequest([bare]))
    )
  )
})

t.test('DCB calls in a classic context fail with an error that names the command to run', async t => {
  const { eventStore, machine } = await Member.open({ ...dcbDisk(), dcb: false })
  machine.useFeatureVersion!(machine.featureVersionMax!)
  const service = dcbServiceOf(eventStore)
  const status = GrpcStatus.FAILED_PRECONDITION
  for (const { path } of service.methods)
    await t.rejects(
      new DcbPort(service).call(path, Buffer.alloc(0)),
      { status, message: /convert-context -c default.*register-context -c NAME --dcb/ },
      path
    )
})

t.test('returns events byte for byte, and only the later ones after a snapshot', async t => {
  const port = new DcbPort(dcbServiceOf((await Member.open(dcbDisk())).eventStore))
  const unusual = Buffer.concat([
    wrapMessage(99, Buffer.from('unknown')),
    encodeMessage(Event, taggedEvent(ONE).event!)
  ])
  await port.call('/Append', wrapMessage(2, wrapMessage(1, unusual)), appendRequest([ONE, ONE]))
  const [first] = await port.call('/Source', sourceRequest(ALL))
  t.same(readEmbeddedMessage(readEmbeddedMessage(first!, 1)!, 2), unusual)
  const request = Buffer.concat([
    wrapMessage(1, KEY),
    sourceRequest({ from: 0, criteria: [{ tags: ['a=1'] }] })
  ])
  const sourced = async () =>
    (await port.call('SnapshottedDcbEventStore/Source', request)).map(
      response => decodeMessage(SnapshottedSourceEventsResponse, response).result!.value
    )
  t.match(await sourced(), [{ sequence: 1 }, { sequence: 2 }, 3])
  await port.call('/Add', addSnapshot(1))
  t.match(await sourced(), [SNAPSHOT, { sequence: 2 }, 3])
})

t.test('a stream applies backpressure to a slow client, and closes with its client or node', async t => {
  const { eventStore, store } = await Member.open(dcbDisk())
  const port = new DcbPort(dcbServiceOf(eventStore))
  const [slow, gone, fast] = [
    port.open('/Stream', sourceRequest(ALL)),
    port.open('/Stream', sourceRequest(ALL)),
    port.open('/Stream', sourceRequest(ALL))
  ]
  slow.isReading = false
  gone.isReading = false
  await port.call('/Append', appendRequest(Array(300).fill(ONE)))
  await eventually(() => fast.messages.length === 300, 'another client receives all events')
  t.equal(slow.messages.length, 128, 'one batch')
  gone.cancel()
  await eventually(() => store.feature(dcbFeature).reads.openStreams === 2, 'the cancelled stream is removed')
  eventStore.endStreams()
  t.same([slow.outcome, fast.outcome], ['AXONIQ-1400', 'AXONIQ-1400'])
  await eventually(() => store.feature(dcbFeature).reads.openStreams === 0, 'all streams are removed')
})

t.test('interceptors can modify and reject appended events, scheduled events and snapshots', async t => {
  const change = (message: InterceptedEvent) => {
    if (message.head.messageIdentifier === 'bad') message.refuse('not this one')
    message.setMetaData('bytes', message.payload.data.length)
    message.setPayload({ data: Buffer.from(`${message.payload.type}${message.metaData.get('bytes')}`) })
  }
  const interception = interceptionWith({ append: events => events.forEach(change) })
  const { eventStore, store, clock } = await Member.open(dcbDisk())
  const port = new DcbPort(dcbServiceOf(eventStore, { interception }))
  await t.rejects(port.call('/Append', appendRequest([ONE, { ...ONE, id: 'bad' }])), { code: 'AXONIQ-3004' })
  await port.call('/Append', appendRequest([ONE]))
  const scheduler = new DcbPort(schedulerService(eventStore, { messageBytesMax: 10_000, interception }))
  await scheduler.call(
    'DcbEventScheduler/ScheduleEvent',
    encodeMessage(ScheduleEventRequest, { instant: 0, event: taggedEvent(ONE).event })
  )
  clock.advance(1)
  await eventually(() => store.lastToken() === 1, 'the scheduled event is published')
  const changed = { event: { name: 'A', version: '1', payload: Buffer.from('A0'), metadata: { bytes: '0' } } }
  t.match(
    (await port.call('/Source', sourceRequest(ALL))).map(
      response => decodeMessage(SourceEventsResponse, response).result!.value
    ),
    [changed, changed, 2]
  )
  t.same(await source(store, { from: 0, criteria: [{ tags: ONE.tags }] }), ['one'])
  await port.call('/Add', addSnapshot(0))
  const [last] = await port.call('/GetLast', wrapMessage(1, KEY))
  t.same(decodeMessage(GetLastSnapshotResponse, last!).snapshot, {
    ...SNAPSHOT,
    payload: Buffer.from('S5'),
    metadata: { bytes: '5' }
  })
})

t.test('idle streams do not block other reads, and the memory for their criteria is bounded', async t => {
  const port = new DcbPort(
    dcbServiceOf((await Member.open(dcbDisk())).eventStore),
    smallAdmission(256 * MIB).memory
  )
  const idle = Array.from({ length: 200 }, () => port.open('/Stream', sourceRequest(ALL)))
  t.equal((await port.call('/Source', sourceRequest(ALL))).length, 1)
  const large = sourceRequest({ from: 0, criteria: [{ names: ['n'.repeat(200_000)] }] })
  const wide = Array.from({ length: 40 }, () => port.open('/Stream', large))
  await t.rejects(port.call('/Source', large), { code: 'AXONIQ-1900' })
  for (const stream of [...idle, ...wide]) {
    stream.cancel()
    stream.memory.close()
  }
  await eventually(() => port.memory.used === 0, 'all memory is released')
})

t.test('slow checks are counted, and logged at most every ten seconds', async t => {
  const clock = new ManualClock()
  const lines: unknown[] = []
  const log = { ...silentLogger, info: (fields: unknown) => void lines.push(fields) }
  const checks = new SlowCheckMonitor({ clock, log, name: 'default' })
  for (const ms of [999, 1000, 2000, 8000])
    await checks.measure({ from: 7, criteria: [] }, async () => clock.advance(ms))
  t.equal(checks.count, 3)
  t.has(lines, [{ tookMs: 1000, marker: 7 }, { tookMs: 8000 }])
})

t.test('a stream pauses under backpressure, and continues when the transport drains', async t => {
  const { store, eventStore, clock } = await Member.open(dcbDisk())
  const method = dcbServiceOf(eventStore).methods.find(({ path }) => path.endsWith('/Stream')) as StreamMethod
  let written = 0
  const call = {
    context: 'default',
    peer: 'client',
    memory: unlimitedReservation(),
    write: () => ++written < 0,
    end() {},
    fail() {}
  }
  const listener = method.open(call as unknown as StreamCall)
  const appendOne = () => append(store, [{ id: 'a', name: 'A', tags: [] }])
  const hasWritten = (count: number) => () => {
    clock.advance(0)
    return written === count
  }
  await appendOne()
  listener.onMessage(sourceRequest({ from: 0, criteria: [] }))
  await eventually(hasWritten(1), 'the first event is written')
  await appendOne()
  for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate)
  t.ok(hasWritten(1)())
  listener.onDrain?.()
  await eventually(hasWritten(2), 'the second event is written')
  listener.onCancel()
})

t.test('counts all events of an append that is read in slices', async t => {
  const { eventStore, store } = await Member.open(dcbDisk())
  await new DcbPort(dcbServiceOf(eventStore)).call('/Append', appendRequest(Array(8000).fill(ONE)))
  t.equal(store.stats.appends.rate.count, 8000)
})

for (const haveAllReported of [true, false])
  t.test(
    `the first tag change waits ${haveAllReported ? 'for a feature version' : 'at most 5 s'}`,
    async t => {
      const { eventStore, store, machine, clock } = await Member.open(dcbDisk())
      const port = new DcbPort(dcbServiceOf(eventStore))
      const changesAfter = async (durationMs: number) => {
        for (let ms = 0; ms <= durationMs; ms += 50) {
          await runPendingWork()
          clock.advance(50)
        }
        return store.state.stateOf(dcbFeature).position.tagChanges
      }
      await port.call('/Append', appendRequest([ONE]))
      const adding = port.call('/AddTags', tagsRequest(0, ['c=1']))
      t.equal(await changesAfter(1000), 0)
      if (haveAllReported) machine.useFeatureVersion!(machine.featureVersionMax!)
      t.equal(await changesAfter(haveAllReported ? 200 : 4200), 1)
      await adding
      await t.resolves(port.call('/RemoveTags', tagsRequest(0, ['c=1'])), 'the next one does not wait')
    }
  )
