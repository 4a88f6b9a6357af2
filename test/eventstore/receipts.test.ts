import assert from 'node:assert'
import { createHmac } from 'node:crypto'
import t, { type Test } from 'tap'
import { decodeEntryHeader, encodeEntry, entryBody } from '../../src/eventstore/core/entry.js'
import { bucketForContext, encodeSortable } from '../../src/eventstore/core/state/keys.js'
import { ReceiptEntry } from '../../src/eventstore/features/receipts/receipt-entries.js'
import { ReceiptKeyKind } from '../../src/eventstore/features/receipts/receipt-state.js'
import { cutTable } from '../../src/eventstore/features/receipts/receipt-table.js'
import { aggregateFeature, type ContextStore, causeOf, receiptFeature } from '../../src/eventstore/index.js'
import { Event } from '../../src/wire/generated/event.js'
import { encodeMessage, MARK_SEPARATOR, RECEIPT_OWNERS } from '../../src/wire/index.js'
import { range } from '../client/support/helpers.js'
import { appendWith, CALLER } from '../support/keyed-appends.js'
import { until } from '../support/until.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member, type MemberOptions, transferState } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

const WINDOW_MS = 60_000
const PLAIN = event('', 0)
const first = (firstToken: number) => ({ firstToken, count: 1, isRepeat: false })
const repeat = (firstToken: number) => ({ firstToken, count: 1, isRepeat: true })

async function open(t: Test, options: MemberOptions = disk(new GroupHistory()), countMax = 1_000_000) {
  const member = await Member.open(options)
  t.teardown(() => member.close())
  member.machine.useFeatureVersion!(7)
  const { store, clock } = member
  member.manager.receiptLimitsOf = () => ({ windowMs: WINDOW_MS, countMax })
  const receipts = store.feature(receiptFeature)
  async function newMark(key: string, scope = ''): Promise<string> {
    const [status] = await receipts.lookUp([{ scope, key, id: key, payload: '', ancestors: [] }])
    assert(status?.is === 'new')
    return status.mark
  }
  async function pass(durationMs: number): Promise<void> {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 1000) {
      clock.advance(1000)
      await member.sequencer.follow(0)
      await new Promise(setImmediate)
    }
  }
  return { pass, member, store, clock, receipts, newMark, history: options.history }
}

t.test('receipts survive a replay, a checkpoint and a transfer', async t => {
  const { member, store, history, newMark } = await open(t)
  const keys = range(300).map(i => `key-${i}`)
  const [winner, loser] = [await newMark('command'), await newMark('command')]
  for (const key of keys) await appendWith(store, { key }, PLAIN)
  await appendWith(store, { mark: winner }, PLAIN)
  const replayed = await open(t, disk(history, { known: history.lastIndex }))
  const received = await open(t, disk(history))
  await member.checkpoint()
  await transferState(member, received.member)
  await member.close()
  const restarted = await open(t, member.options)
  for (const [name, { store }] of Object.entries({ replayed, received, restarted })) {
    t.strictSame(
      await Promise.all(keys.map(key => appendWith(store, { key }, PLAIN))),
      range(300).map(repeat),
      name
    )
    await t.rejects(appendWith(store, { mark: loser }, PLAIN), { code: 'AXONIQ-4005' })
  }
  await appendWith(restarted.store, { key: 'next' }, PLAIN)
  t.has(await restarted.receipts.find(CALLER, 'key-299'), { firstToken: 299 }, 'the open page is continued')
})

t.test('a new leader that has not applied the first attempt still stores nothing', async t => {
  for (const dcb of [false, true])
    for (const stored of [PLAIN, event('order', 0)]) {
      const old = await open(t, disk(new GroupHistory(), { dcb }))
      const { store } = await open(t, disk(old.history, { dcb }))
      t.strictSame(await appendWith(old.store, { key: 'key' }, stored), first(0))
      t.strictSame(await appendWith(store, { key: 'key' }, stored), repeat(0))
      t.equal(store.lastToken(), 0)
    }
})

t.test('a conflict with an attempt that was applied after the lookup is a repeat', async t => {
  const old = await open(t)
  const { member, store, receipts } = await open(t, disk(old.history))
  await appendWith(old.store, { key: 'key' }, event('order', 0))
  const result = await receipts.append(
    { caller: CALLER, key: 'key', expiresAtMs: 0, fingerprint: 0 },
    async propose => {
      await member.sequencer.follow(1)
      return store.feature(aggregateFeature).append([event('order', 0)], undefined, undefined, '', propose)
    }
  )
  t.strictSame(result, repeat(0))
})

t.test('concurrent attempts with one key add only one entry to the log', async t => {
  const { store, history } = await open(t)
  const results = await Promise.all(range(3).map(() => appendWith(store, { key: 'key' }, event('order', 0))))
  t.strictSame(results, [first(0), repeat(0), repeat(0)])
  t.equal(history.lastIndex, 1)
})

t.test('an attempt that waits for a failing one is stored', async t => {
  const { store } = await open(t)
  const results = await Promise.allSettled(
    [5, 0, 0].map(sequence => appendWith(store, { key: 'key' }, event('order', sequence)))
  )
  t.has(results, [{ reason: { code: 'AXONIQ-2000' } }, { value: first(0) }, { value: repeat(0) }])
})

t.test('a failed append leaves no receipt, and each caller has its own keys', async t => {
  const { store } = await open(t)
  await t.rejects(appendWith(store, { key: 'key' }, event('order', 5)), { code: 'AXONIQ-2000' })
  t.strictSame(await appendWith(store, { key: 'key' }, event('order', 0)), first(0))
  t.strictSame(await appendWith(store, { key: 'key', caller: 'other' }, PLAIN), first(1))
})

t.test('each table has its own bound, which only expiry relieves', async t => {
  const { store, clock, receipts, pass } = await open(t, undefined, 3)
  for (const expiresAtMs of [clock.now() + 5000, 0]) {
    const results = await Promise.allSettled(
      range(5).map(i => appendWith(store, { key: `${i}`, expiresAtMs }, PLAIN))
    )
    t.strictSame(
      results.map(result => result.status === 'fulfilled' || result.reason.code),
      [true, true, true, 'AXONIQ-2011', 'AXONIQ-2011']
    )
  }
  await pass(WINDOW_MS)
  t.strictSame(receipts.counts, { explicit: 3, automatic: 0 })
  t.strictSame(await appendWith(store, { key: '0' }, PLAIN), repeat(3))
  await pass(2000)
  t.equal(receipts.counts.explicit, 0)
  t.strictSame(await appendWith(store, { key: '0' }, PLAIN), first(6))
})

t.test(
  'an automatic key whose receipt was dropped is refused, even by a leader whose clock is behind',
  async t => {
    const { store, clock, receipts, history } = await open(t)
    const identity = { key: 'key', expiresAtMs: clock.now() + 5000 }
    await appendWith(store, identity, PLAIN)
    await until('the receipt is dropped', () => {
      clock.advance(5000)
      return receipts.counts.automatic === 0
    })
    const behind = await open(t, disk(history, { known: history.lastIndex }))
    await t.rejects(appendWith(behind.store, identity, PLAIN), { code: 'AXONIQ-2011' })
    for (const expiresAtMs of [-1, 2 ** 53])
      await t.rejects(appendWith(store, { key: 'other', expiresAtMs }, PLAIN), { code: 'AXONIQ-2011' })
  }
)

t.test('only the attempt that owns a receipt commits again, and a forged mark claims nothing', async t => {
  const { store, receipts, newMark } = await open(t)
  const [winner, loser] = [await newMark('command'), await newMark('command')]
  const forged = `${winner.slice(0, 30)}AAAA${winner.slice(34)}`
  await appendWith(store, { mark: forged }, PLAIN)
  t.equal(receipts.counts.explicit, 0)
  t.strictSame(await appendWith(store, { mark: winner }, PLAIN), first(1))
  t.strictSame(await appendWith(store, { mark: winner }, PLAIN), first(2))
  await t.rejects(appendWith(store, { mark: loser }, PLAIN), { code: 'AXONIQ-4005', message: /token 1/ })
})

t.test('a mark is signed with a standard HMAC, as in release 0.5', async t => {
  const { receipts, newMark } = await open(t)
  const mark = Buffer.from(await newMark('commánd'), 'base64url')
  const hmac = (data: string | Buffer) =>
    createHmac('sha256', Reflect.get(receipts, 'state').current.secret).update(data).digest()
  t.same(mark.subarray(0, 16), hmac('key  commánd').subarray(0, 16))
  t.same(mark.subarray(-8), hmac(mark.subarray(0, -8)).subarray(0, 8))
})

t.test('an attempt that takes longer than the window is still protected', async t => {
  const { store, newMark, pass } = await open(t)
  const [slow, slower] = [await newMark('command'), await newMark('command')]
  await appendWith(store, { key: 'keeps the clock running' }, PLAIN)
  await pass(WINDOW_MS + 2000)
  await appendWith(store, { mark: slow }, PLAIN)
  await pass(WINDOW_MS)
  await t.rejects(appendWith(store, { mark: slower }, PLAIN), { code: 'AXONIQ-4005' })
  await t.resolves(newMark('command', 'another caller or command name'))
  await pass(2000)
  await t.resolves(newMark('command'), 'the receipt does not last as long as the mark')
})

t.test('a mark that is copied from an old event claims nothing', async t => {
  const { store, receipts, newMark } = await open(t)
  const mark = await newMark('command')
  await store.propose(encodeEntry(store.header(ReceiptEntry.expire), encodeSortable(25 * 3_600_000)))
  await appendWith(store, { mark }, PLAIN)
  t.equal(receipts.counts.explicit, 0)
})

t.test('a handler may append to another context that keeps no receipts yet', async t => {
  const mark = await (await open(t)).newMark('command')
  const other = await open(t)
  other.member.machine.useFeatureVersion!(6)
  t.equal(other.store.featureVersion, 6)
  t.strictSame(await appendWith(other.store, { mark }, PLAIN), first(0))
})

t.test('the checksum of the content is not stored as it is', async t => {
  const { store, history } = await open(t)
  await appendWith(store, { key: 'key', fingerprint: 0xfedcba98 }, PLAIN)
  t.notOk(history.entries[0]!.data.includes('fedcba98', 'hex'))
})

t.test('short-lived keys cannot give each long-lived key a page of its own', async t => {
  const { store, clock, receipts } = await open(t)
  for (const i of range(20)) {
    await appendWith(store, { key: `${i}`, expiresAtMs: clock.now() + (i % 2 === 0 ? 1 : WINDOW_MS) }, PLAIN)
    clock.advance(1)
  }
  t.equal(Reflect.get(receipts, 'state').current.automatic.save().page, 0)
})

t.test('only the direct cause of an event counts', async t => {
  const mark = 'm'.repeat(60)
  const id = `id${MARK_SEPARATOR}${mark}`
  const cause = (entries: Record<string, string>) => {
    const metaData = Object.fromEntries(
      Object.entries(entries).map(([key, value]) => [key, { data: { $case: 'textValue', value } as const }])
    )
    return causeOf(encodeMessage(Event, { ...Event.decode(PLAIN), metaData }))
  }
  t.equal(cause({ correlationId: id, traceId: 'root' }), mark)
  t.equal(cause({ causationId: id, correlationId: 'root' }), mark)
  t.equal(cause({ correlationId: 'follow-up', traceId: id }), undefined)
  t.equal(cause({ causationId: 'follow-up', correlationId: id, traceId: id }), undefined)
  t.equal(cause({ correlationId: id }), undefined)
})

t.test(
  'an entry of an adopted log stores its events, although the nested one names the former context',
  async t => {
    const former = await open(t)
    Object.assign(former.store.options, { contextId: 99 })
    await appendWith(former.store, { key: 'key' }, PLAIN)
    const { data } = former.history.entries[0]!
    const { store } = await open(t)
    await store.propose(
      encodeEntry({ ...decodeEntryHeader(data), contextId: store.options.contextId }, entryBody(data))
    )
    t.strictSame(await appendWith(store, { key: 'key' }, PLAIN), repeat(0))
  }
)

/** Appends under new keys until the owner is refused, and returns how many were stored. */
async function fill(store: ContextStore, owner: number, prefix = ''): Promise<number> {
  for (let stored = 0; ; stored++) {
    const result = await appendWith(store, { key: `${prefix}${owner}-${stored}`, owner }, PLAIN).catch(
      error => error
    )
    if (result.code === 'AXONIQ-2011') return stored
  }
}

t.test('each owner gets three quarters of what the others leave, until its receipts expire', async t => {
  const { member, store, history, receipts, pass } = await open(t, undefined, 400)
  // These fill a page of release 0.5, and leave the next one open.
  for (const i of range(6)) await appendWith(store, { key: `old-${i}`, owner: 1 }, PLAIN)
  t.equal(receipts.largestOwnerCount, 0, 'an earlier release could not read an owner')
  member.machine.useFeatureVersion!(8)
  t.strictSame([await fill(store, 1), await fill(store, 2)], [296, 74])
  const received = await open(t, disk(history), 400)
  await member.checkpoint()
  await transferState(member, received.member)
  received.member.machine.useFeatureVersion!(8)
  for (const each of [store, received.store]) {
    t.equal(each.feature(receiptFeature).largestOwnerCount, 296)
    for (const [key, token] of Object.entries({ 'old-0': 0, 'old-5': 5, '1-0': 6, '2-73': 375 }))
      t.strictSame(await appendWith(each, { key, owner: 1 }, PLAIN), repeat(token))
  }
  await pass(WINDOW_MS + 2000)
  t.equal(await fill(store, 1, 'later'), 300)
})

t.test("a command's receipt counts for its sender, and not for its handler", async t => {
  const { member, store, receipts } = await open(t, undefined, 4)
  member.machine.useFeatureVersion!(8)
  const lookUp = async (key: string, owner: number) =>
    (await receipts.lookUp([{ scope: '', key, id: key, payload: '', ancestors: [], owner }]))[0]!
  for (const key of ['a', 'b', 'c']) {
    const status = await lookUp(key, RECEIPT_OWNERS - 1)
    assert(status.is === 'new')
    await appendWith(store, { mark: status.mark, owner: 1 }, PLAIN)
  }
  t.has(await lookUp('d', RECEIPT_OWNERS - 1), { is: 'refused', code: 'AXONIQ-2011' })
  t.has(await lookUp('d', 1), { is: 'new' })
})

t.test('a cut shortens the pages with owners, and those without', async t => {
  const { member, store, receipts } = await open(t, undefined, 400)
  for (const i of range(2)) await appendWith(store, { key: `old-${i}` }, PLAIN)
  member.machine.useFeatureVersion!(8)
  for (const i of range(7)) await appendWith(store, { key: `new-${i}`, owner: 1 }, PLAIN)
  const state = Reflect.get(receipts, 'state').current
  const bucket = bucketForContext(ReceiptKeyKind.explicit, state.context.keySpace)
  const pages: { suffix: Buffer; value: Buffer }[] = await state.context.overlay.range(bucket, {
    gte: Buffer.alloc(0),
    limit: 9
  })
  const lengthsAt = async (nextToken: number) => {
    const lengths: number[] = []
    const cut = {
      nextToken,
      items: () =>
        pages.map(({ suffix, value }) => [
          Buffer.concat([Buffer.of(ReceiptKeyKind.explicit), suffix]),
          value
        ]),
      put: (_key: Buffer, page: Buffer) => lengths.push(page.length)
    }
    const saved = await cutTable(cut as never, ReceiptKeyKind.explicit, state.explicit.save())
    return [...lengths, Buffer.byteLength(saved.receipts, 'base64')]
  }
  t.strictSame(await lengthsAt(5), [2 * 42, 3 * 46, 0])
  t.strictSame(await lengthsAt(8), [2 * 42, 4 * 46, 2 * 46])
})
