import t, { type Test } from 'tap'
import { receiptService } from '../../../plugins/eventstore/receipt-service.js'
import { appendedFramesOf } from '../../../src/eventstore/assemble.js'
import { asClassicEvent } from '../../../src/eventstore/core/append/stored-event.js'
import { DcbEntry, encodeConditionalAppend } from '../../../src/eventstore/features/dcb/dcb-entries.js'
import { readEventAt } from '../../../src/eventstore/features/dcb/index/match-reader.js'
import {
  dcbFeature,
  encodeRetryMarker,
  pluginFeature,
  transformationFeature
} from '../../../src/eventstore/index.js'
import { systemClock } from '../../../src/kernel/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing.js'
import {
  AppendEventsRequest,
  ConsistencyCondition,
  SourceEventsRequest,
  SourceEventsResponse
} from '../../../src/wire/generated/dcb.js'
import { Event } from '../../../src/wire/generated/event.js'
import { Receipt } from '../../../src/wire/generated/receipts.js'
import { decodeMessage, encodeMessage, wrapMessage } from '../../../src/wire/index.js'
import { range } from '../../client/support/helpers.js'
import { taggedEvent, tagsRequest } from '../../support/dcb-messages.js'
import { DcbPort, dcbServiceOf } from '../../support/dcb-port.js'
import { NO_INTERCEPTION } from '../../support/interception.js'
import { GroupHistory, Member, type MemberOptions, transferState } from '../transfer-fixture.js'
import { beginApplying, pollUntil, SECRET, untilFinished } from '../transformations/transformation-fixture.js'
import { dcbDisk } from './dcb-fixture.js'

const ENDED = { code: 'AXONIQ-2021' }
const MALFORMED = { code: 'AXONIQ-2311' }
/** A condition with this marker is met unless its generation has ended. */
const FAR = 1000
const EVENT = taggedEvent({ id: 'id', name: 'Joined', tags: ['person=7'] })
const PERSONAL = { ...EVENT, event: { ...EVENT.event!, payload: Buffer.from(SECRET) } }

function request(generation: string | undefined, consistencyMarker = FAR, event = [EVENT]): Buffer {
  const condition = { consistencyMarker, criterion: [], generation }
  return encodeMessage(AppendEventsRequest, { condition, event })
}

/** Opens a member that applies the entries of others only at a read barrier or before its own, as a new leader does. */
async function open(t: Test, options: MemberOptions = dcbDisk(), featureVersion = 8) {
  const member = await Member.open({ ...options, known: 0 })
  t.teardown(() => member.close())
  const { store, eventStore, machine, sequencer } = member
  const { history } = options
  machine.useFeatureVersion!(featureVersion)
  const catchUp = async () => void (await sequencer.follow(history.lastIndex))
  Object.assign(sequencer, { readBarrier: catchUp })
  const dcb = new DcbPort(dcbServiceOf(eventStore))
  const receipts = new DcbPort(
    receiptService(eventStore, {
      interception: NO_INTERCEPTION,
      clock: systemClock,
      stallTimeoutMs: 30_000,
      limits: store.limits,
      messageBytesMax: 1024 * 1024
    })
  )
  const source = async (generation?: string) => {
    const message = encodeMessage(SourceEventsRequest, { fromSequence: 0, criterion: [], generation })
    const responses = await dcb.call('.DcbEventStore/Source', message)
    return { responses, generation: decodeMessage(SourceEventsResponse, responses.at(-1)!).generation }
  }
  const appendOnce = async (key: string, message: Buffer) =>
    decodeMessage(
      Receipt,
      (await receipts.call('/Append', Buffer.concat([message, wrapMessage(4, Buffer.from(key))])))[0]!
    )
  return {
    member,
    store,
    history,
    catchUp,
    dcb,
    source,
    appendOnce,
    issue: async (known = '') => (await source(known)).generation ?? '',
    append: (generation?: string) => dcb.call('/Append', request(generation, FAR, [PERSONAL]))
  }
}

type Node = Awaited<ReturnType<typeof open>>

async function beginErasing({ store }: Node): Promise<void> {
  const original = decodeMessage(Event, asClassicEvent(await readEventAt(store.state.segments, 0), 0))
  const payload = { ...original.payload!, data: Buffer.from('erased') }
  await beginApplying(store, new Map([[0, encodeMessage(Event, { ...original, payload })]]))
}

const shred = ({ store }: Node) =>
  store.feature(pluginFeature).change({ plugin: 'p', entries: [['k', '']], ifAbsent: false, erasedBy: 'x' })

const CHANGES: Record<string, (node: Node) => Promise<unknown>> = {
  'a transformation': node => beginErasing(node).then(() => untilFinished(node.store)),
  'a shred': shred,
  AddTags: ({ dcb }) => dcb.call('/AddTags', tagsRequest(0, ['added=1'])),
  RemoveTags: ({ dcb }) => dcb.call('/RemoveTags', tagsRequest(0, ['person=7']))
}

for (const [name, change] of Object.entries(CHANGES)) {
  t.test(`${name} ends a generation, even for a leader that has not applied it`, async t => {
    const old = await open(t)
    await old.append()
    const generation = await old.issue()
    const plain = await open(t, { ...dcbDisk(old.history), isLeader: false })
    const keyed = await open(t, { ...dcbDisk(old.history), isLeader: false })
    await plain.catchUp()
    await keyed.catchUp()
    await change(old)
    const { lastIndex } = old.history
    await t.rejects(old.append(generation), ENDED)
    await t.rejects(old.dcb.call('/Append', request(generation, FAR, [])), ENDED, 'without events')
    await t.rejects(old.source(generation), ENDED)
    t.equal(old.history.lastIndex, lastIndex, 'a leader that knows proposes nothing')
    await t.rejects(plain.append(generation), ENDED)
    await t.rejects(keyed.appendOnce('key', request(generation)), ENDED)
    t.equal(old.history.lastIndex, lastIndex + 2, 'those that do not know are stopped by apply')
    t.equal(appendedFramesOf(old.history.entries.at(-1)!.data)!.count, 1)

    const next = await old.issue()
    for (const { store, catchUp } of [old, plain, keyed]) {
      await catchUp()
      t.same([store.lastToken(), store.feature(dcbFeature).appends.conflicts.count], [0, 0])
    }
    t.has(await keyed.appendOnce('key', request(next)), { firstToken: 1, isRepeat: false })

    const received = await open(t, dcbDisk(old.history))
    await old.member.checkpoint()
    await transferState(old.member, received.member)
    await old.member.close()
    const restarted = await open(t, old.member.options)
    // A leader that lags behind a generation must not take it for ended.
    for (const node of [received, restarted, await open(t, dcbDisk(old.history))]) {
      await t.resolves(node.append(next))
      await t.rejects(node.append(generation), ENDED)
    }
  })
}

t.test('a rollback ends a generation, even if as many changes or events follow again', async t => {
  for (const change of [shred, CHANGES.AddTags!, (node: Node) => node.append()]) {
    const lost = await open(t)
    await lost.append()
    const history = new GroupHistory()
    history.entries.push(...lost.history.entries)
    await change(lost)
    const generation = await lost.issue()

    const node = await open(t, dcbDisk(history))
    node.member.clock.advance(1)
    node.store.options.randomId()
    await node.catchUp()
    await change(node)
    await t.rejects(node.append(generation), ENDED)
    await t.rejects(node.source(generation), ENDED)
  }
})

t.test('no generation is issued until every replica serves the transformed events', async t => {
  const follower = await open(t, { ...dcbDisk(), isLeader: false })
  await follower.append()
  const before = await follower.issue()
  // This replica cannot rewrite its files.
  Object.assign(follower.member.eventStore.checkpointer, { advanceTo: async () => {} })
  await beginErasing(follower)
  const applying = await follower.source('')
  t.equal(applying.generation, undefined)
  t.ok(applying.responses[0]!.includes(SECRET))
  await t.rejects(follower.append(before), ENDED)

  const leader = await open(t, dcbDisk(follower.history))
  await leader.catchUp()
  await pollUntil(() => leader.store.state.stateOf(transformationFeature).newest?.state === 'APPLIED')
  const applied = await follower.source('')
  t.ok(follower.store.state.isRewritingSegments)
  t.notOk(applied.responses[0]!.includes(SECRET))
  await t.resolves(leader.append(applied.generation!))
})

t.test('a change right after the check does not slip into the returned generation', async t => {
  const node = await open(t)
  const known = await node.issue()
  const { generations } = node.store.feature(dcbFeature)
  const check = generations.check.bind(generations)
  generations.check = generation => check(generation).then(async () => void (await shred(node)))
  const returned = await node.issue(known)
  generations.check = check
  await t.rejects(node.append(returned), ENDED)
})

t.test('an attempt that was stored is reported, although its generation has ended since', async t => {
  const node = await open(t)
  const generation = await node.issue()
  const lagging = await open(t, dcbDisk(node.history))
  const first = await node.appendOnce('key', request(generation, 0))
  t.match(first, { firstToken: 0, isRepeat: false, generation: /\/1\./ })
  t.equal(first.generation, await node.issue(first.generation))
  await t.rejects(node.dcb.call('/Append', request(first.generation, 0)), /violates the append condition/)
  await shred(node)
  for (const { appendOnce } of [node, lagging])
    t.strictSame(await appendOnce('key', request(generation, 0)), {
      ...first,
      isRepeat: true,
      generation: ''
    })
  await t.resolves(node.dcb.call('/Append', request(generation, 0), encodeRetryMarker(0)))
  t.equal(node.store.lastToken(), 0)
  t.equal((await node.appendOnce('other', request(''))).generation, '')
})

t.test('a generation is neither issued nor accepted while older members may remain', async t => {
  const generation = await (await open(t)).issue()
  const node = await open(t, dcbDisk(), 7)
  t.equal((await node.source('')).generation, undefined)
  await t.rejects(node.source(generation), ENDED)
  await t.rejects(node.append(generation), ENDED)
  t.equal(node.history.lastIndex, 0)

  // An older leader stores the events whatever the field says, and so must its followers.
  const { appends } = node.store.feature(dcbFeature)
  const transaction = appends.begin()
  transaction.add(request(undefined))
  const condition = encodeMessage(ConsistencyCondition, {
    consistencyMarker: 0,
    criterion: [],
    generation: 'x'
  })
  const checked = { head: 0, tagChanges: 0 }
  const entry = encodeConditionalAppend(
    node.store.header(DcbEntry.appendIf),
    { checked, condition },
    transaction.events
  )
  t.same(await node.store.propose(entry), { firstToken: 0, count: 1 })
})

t.test('rejects malformed generations, and sends none unless asked', async t => {
  const node = await open(t)
  const generation = await node.issue()
  for (const bad of ['x', '/', `${generation}\n`, `${generation}é`, generation + 'x'.repeat(500_000)]) {
    await t.rejects(node.append(bad), MALFORMED)
    await t.rejects(node.source(bad), MALFORMED)
  }
  const withFields = (...values: string[]) => {
    const fields = values.map(value => wrapMessage(1003, Buffer.from(value)))
    return node.dcb.call('/Append', wrapMessage(1, Buffer.concat(fields)))
  }
  await t.resolves(withFields('x', generation), 'the last value counts')
  await t.rejects(withFields(generation, 'x'), MALFORMED)
  await t.rejects(withFields(...range(200).map(() => generation)), { code: 'AXONIQ-2001' })
  t.equal(node.history.lastIndex, 0)
  t.equal((await node.source()).generation, undefined)
})

t.test('the newest generation is checked without reading a file', async t => {
  const node = await open(t, dcbDisk(undefined, { tailBytesMax: 0 }))
  await node.append()
  await beginErasing(node)
  // The rewrite empties the tail and the read cache.
  await untilFinished(node.store)
  const { generations } = node.store.feature(dcbFeature)
  const generation = await generations.issue('')
  const fs = node.member.options.fs as FaultyFileSystem
  fs.injectFault(operation => (operation === 'open' || operation === 'read' ? new Error('read') : undefined))
  await t.resolves(generations.check(generation))
  fs.injectFault(undefined)
})
