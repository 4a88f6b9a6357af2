import t, { type Test } from 'tap'
import { scanEvent } from '../../../src/wire/index.js'
import { source, untilIndexIdle } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, recordOf, scrub, untilFinding, untilHealed, whileDown, write } from './corruption.js'

const COUNT = 35
const ALL = range(0, COUNT)

async function alone(t: Test, dcb = false) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' }, { dcb })
  await tiered.fill(COUNT)
  const node = () => tiered.nodes.node('a')
  await checkpointed(node(), tiered.group)
  return { tiered, fs: node().disk.fs, repair: () => node().cluster.repair }
}

/** Returns the tokens of the placeholders. Throws if any other event has changed. */
async function placeholders(tiered: TieredNodes, before: readonly string[], name = 'a'): Promise<number[]> {
  const now = await streamOf(tiered.store(name))
  const changed = range(0, before.length).filter(token => now[token] !== before[token])
  if (!changed.every(token => now[token]!.includes(`lost-${token}`))) throw new Error('an event has changed')
  return changed
}

/** Asserts that the context accepts appends, has no gap in its aggregate, and is intact, including after a restart. */
async function assertWorking(t: Test, tiered: TieredNodes): Promise<void> {
  await untilHealed(tiered, 'a')
  await tiered.fill(COUNT + 1)
  t.same(await tiered.read('a'), range(0, COUNT + 1))
  await tiered.restart('a')
  t.same(await eventually(() => tiered.read('a')), range(0, COUNT + 1))
  t.same(await scrub(tiered, 'a'), [])
}

t.test(
  'intact events stay readable, the status names the corrupt tokens, and a backup repairs them',
  async t => {
    const { tiered, fs, repair } = await alone(t)
    const backup = fileOf(10).replace('/events/', '/monday/contexts/')
    await write(fs, backup, fs.contentOf(fileOf(10)))
    await whileDown(tiered, ['a'], () => flip(fs, 12))
    await t.rejects(streamOf(tiered.store('a')), /the event with token 12 does not match its checksum/)
    t.equal((await tiered.store('a').state.segments.cursor(10).next(100, 1e6)).events.length, 2)
    t.equal((await streamOf(tiered.store('a'), 13)).length, COUNT - 13)
    t.same(await eventually(() => tiered.read('a', 13)), range(13, COUNT))
    t.match(await untilFinding(tiered, /^Event 12 of orders: no replica is intact/), {
      severity: 'broken',
      remedy:
        /--from with its path to "myelin repair -c orders -S \S+".*repair -c orders --accept-loss -S \S+$/
    })
    await tiered.nodes.node('a').eventStore.integrity.scrubber.stop()
    await tiered.restart('a')
    await tiered.nodes.node('a').eventStore.integrity.scrubber.stop()
    t.equal(repair().status.corrupt[0]?.tokens, '12', 'the corruption is remembered across a restart')
    await t.rejects(repair().repair(CONTEXT, '/tuesday'), /found no event files/)
    const list = fs.list
    fs.list = () => Promise.reject(new Error('ENAMETOOLONG'))
    const unreadable = repair().repair(CONTEXT, '/tuesday')
    await t.rejects(unreadable, {
      code: 'AXONIQ-2100',
      message: /cannot read the repair directory \(ENAMETOOLONG/
    })
    fs.list = list
    await repair().repair(CONTEXT, '/monday')
    t.ok(fs.contentOf(fileOf(10)).equals(fs.contentOf(backup)))
    await assertWorking(t, tiered)
  }
)

t.test('placeholders replace lost events, lost headers and a lost file', async t => {
  const { tiered, fs, repair } = await alone(t)
  const before = await streamOf(tiered.store('a'))
  await whileDown(tiered, ['a'], async () => {
    flip(fs, 2)
    fs.zero(fileOf(0), recordOf(fs, 5).position + 3000, 7000)
    await fs.remove(fileOf(20))
    await fs.syncDirectory(`/events/${CONTEXT}`)
  })
  flip(fs, 32)
  t.same(await scrub(tiered, 'a'), ['2, 5-6', '20-29', '32'])
  t.same(await repair().acceptLoss(CONTEXT), [
    [2, 3],
    [5, 7],
    [20, 30],
    [32, 33]
  ])
  t.same(await placeholders(tiered, before), [2, 5, 6, ...range(20, 30), 32])
  const [placeholder] = (await tiered.store('a').state.segments.cursor(21).next(1, 1e6)).events
  t.match(scanEvent(placeholder!), { aggregateIdentifier: 'long', sequenceNumber: 21, isDomainEvent: true })
  await assertWorking(t, tiered)
})

t.test('a context that is closed because of corruption loses only the corrupt events', async t => {
  const { tiered, fs, repair } = await alone(t)
  const before = await streamOf(tiered.store('a'))
  await whileDown(tiered, ['a'], () => {
    flip(fs, 30)
    fs.zero(fileOf(30), recordOf(fs, 32).position, 7000)
  })
  const { length } = fs.contentOf(fileOf(30))
  await untilFinding(tiered, /^Events 30, 32-33 of orders: no replica is intact/)
  t.same(
    tiered.admin.health().findings.map(({ kind }) => kind),
    ['eventsUnreadable']
  )
  t.equal(fs.contentOf(fileOf(30)).length, length, 'the file is not truncated')
  await repair().acceptLoss(CONTEXT)
  t.same(await placeholders(tiered, before), [30, 32, 33])
  await assertWorking(t, tiered)
})

t.test('accepting the loss of a transformed segment does not bring back erased content', async t => {
  const { tiered, fs, repair } = await alone(t)
  const old = fs.contentOf(fileOf(0))
  await write(fs, fileOf(0).replace(`/events/${CONTEXT}`, '/old'), old)
  await transform(tiered.store('a'), new Map([1, 2, 3, 13].map(n => [n, event('long', n, 1000 + n, '')])))
  const before = await streamOf(tiered.store('a'))
  await whileDown(tiered, ['a'], async () => {
    await write(fs, fileOf(0), old.subarray(0, 40_000))
    flip(fs, 15)
  })
  t.same(await scrub(tiered, 'a'), ['0-9', '15'])
  await repair().repair(CONTEXT, '/old')
  t.equal(repair().status.corrupt.length, 2)
  await repair().acceptLoss(CONTEXT, '/old')
  t.same(await placeholders(tiered, before), [...range(0, 10), 15])
  await assertWorking(t, tiered)
})

t.test('a lost event of a DCB context loses its tags', async t => {
  const { tiered, fs, repair } = await alone(t, true)
  await untilIndexIdle(tiered.store('a'))
  await whileDown(tiered, ['a'], () => flip(fs, 11))
  const tagged = (n: number) => source(tiered.store('a'), { from: 0, criteria: [{ tags: [`n=${n}`] }] })
  t.same(await eventually(() => tagged(25)), ['25'])
  await t.rejects(tagged(11))
  await repair().acceptLoss(CONTEXT)
  await untilIndexIdle(tiered.store('a'))
  t.same([await tagged(11), await tagged(12)], [[], ['12']])
  t.same(
    await source(tiered.store('a'), { from: 0, criteria: [] }),
    ALL.map(n => (n === 11 ? 'lost-11' : `${n}`))
  )
})

t.test('one command accepts a loss on all members and leaves their files identical', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const diskOf = (name: string) => tiered.nodes.node(name).disk.fs
  await tiered.fill(COUNT)
  await tiered.untilEvent(COUNT - 1, 'b')
  const before = await streamOf(tiered.store('a'))
  await whileDown(tiered, ['a', 'b'], (fs, i) => flip(fs, 12, 13 + i))
  for (const name of ['a', 'b']) await scrub(tiered, name)
  t.same(await tiered.nodes.node('a').cluster.repair.acceptLoss(CONTEXT), [[12, 13]])
  t.same(await placeholders(tiered, before, 'b'), [12])
  t.ok(
    diskOf('a')
      .contentOf(fileOf(10))
      .equals(diskOf('b').contentOf(fileOf(10)))
  )
  await assertWorking(t, tiered)
})

t.test('the only replica is repaired from the quarantine of a former member', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  await tiered.fill(COUNT)
  await tiered.untilEvent(COUNT - 1, 'b')
  await checkpointed(tiered.nodes.node('a'), tiered.group)
  flip(tiered.nodes.node('a').disk.fs, 12)
  await tiered.admin.removeMember(CONTEXT, 'b')
  const { detached } = tiered.nodes.node('b').eventStore
  await until('b has left', async () =>
    (await detached.listQuarantined()).some(({ isComplete }) => isComplete)
  )
  t.same(await scrub(tiered, 'a'), [])
  t.same(await eventually(() => tiered.read('a')), ALL)
})
