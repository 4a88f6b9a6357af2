import { dirname } from 'node:path'
import t, { type Test } from 'tap'
import { aggregateFeature, dcbFeature } from '../../../src/eventstore/index.js'
import { MemoryKeyValueStore, writeFileAndSync } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { event, StoreFixture } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, TieredNodes } from './tiered-nodes.js'

const file = (token: number, directory = 'orders') =>
  `/events/${directory}/${String(token).padStart(20, '0')}.events`

/** Crashes a node, and returns a file system that has only its event storage. */
async function loseState(tiered: TieredNodes, name = 'a'): Promise<FaultyFileSystem> {
  const node = tiered.nodes.node(name)
  await checkpointed(node, ...node.consensus.groups())
  const { fs } = node.disk
  const files = fs.paths
    .filter(path => path.startsWith('/events/'))
    .map(path => [path, fs.contentOf(path)] as const)
  tiered.nodes.crash(name)
  const left = new FaultyFileSystem({ seed: 1 })
  for (const [path, content] of files) {
    await writeFileAndSync(left, path, [content])
    await left.syncDirectory(dirname(path))
  }
  return left
}

/** Starts a single node without state store or journal, and recreates the context so that it takes over the event files. */
async function takeOver(t: Test, fs: FaultyFileSystem, { takeOverUnknown = true, dcb = false } = {}) {
  for (const path of fs.paths.filter(path => path.startsWith('/log/'))) await fs.remove(path)
  const options = { fs, store: new MemoryKeyValueStore(), directory: '', event: { takeOverUnknown } }
  let node = await StoreFixture.open(options)
  // A DCB context waits for the newest feature version, which is proposed by a timer.
  const ticking = setInterval(() => node.clock.advance(100), 5)
  t.teardown(() => clearInterval(ticking))
  await node.contexts.createContext({ context: CONTEXT, dcbContext: dcb })
  const refusal = node.eventStore.corruptContexts.get(CONTEXT)
  await node.eventStore.close()
  if (refusal !== undefined) throw new Error(refusal)
  node = await StoreFixture.open({ ...options, event: {} })
  t.teardown(() => node.eventStore.close())
  return node.eventStore.get(CONTEXT)
}

async function recreate(tiered: TieredNodes, preserveEventStore: boolean): Promise<void> {
  await tiered.admin.deleteContext(CONTEXT, { preserveEventStore })
  await tiered.admin.createContext({ context: CONTEXT })
  await until('the context is open', () => tiered.has('a'))
}

for (const preserved of [true, false])
  t.test(
    `takes over the files of a context that was ${preserved ? 'preserved' : 'deleted'} and recreated`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
      await tiered.fill(12)
      await recreate(tiered, preserved)
      await recreate(tiered, preserved)
      await tiered.fill(15)
      const events = await streamOf(tiered.store('a'))
      const fs = await loseState(tiered)
      await t.rejects(
        takeOver(t, fs, { takeOverUnknown: false }),
        /orders\.3 holds events that are unknown to both/
      )

      await writeFileAndSync(fs, file(0), [fs.contentOf(file(0, 'orders.3'))])
      await t.rejects(takeOver(t, fs), /Both \/events\/orders and \/events\/orders\.3 contain files/)
      await fs.remove(file(0))
      t.same(await streamOf(await takeOver(t, fs)), events)
    }
  )

t.test('takes over transformed events, starting at the first one that retention has kept', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(35)
  await tiered.deleteFullSegments()
  await tiered.untilFiles({ a: 'E' })
  await transform(
    tiered.store('a'),
    new Map([
      [31, event('long', 31, 1031, 'new')],
      [32, undefined]
    ])
  )
  const events = await streamOf(tiered.store('a'), 30)
  const store = await takeOver(t, await loseState(tiered))
  t.same([store.firstToken(), await streamOf(store, 30)], [30, events])
  await t.rejects(store.feature(aggregateFeature).append([event('long', 34)]), { code: 'AXONIQ-2000' })
  await store.feature(aggregateFeature).append([event('long', 35)])
  const request = { aggregateId: 'long', initialSequence: 0, maxSequence: 0 }
  await t.rejects(store.feature(aggregateFeature).events(request).next(), /to 30. If retention has deleted/)
})

t.test('takes over a DCB context with its tags after old events were deleted', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' }, { dcb: true })
  await tiered.fill(35)
  await tiered.deleteFullSegments()
  await tiered.untilFiles({ a: 'E' })
  const store = await takeOver(t, await loseState(tiered), { dcb: true })
  t.same(await source(store, { from: 30, criteria: [{ tags: ['n=33'] }] }), ['33'])
  const unless = { from: 30, criteria: [{ tags: ['n=34'] }] }
  t.equal(await append(store, [{ id: 'again', name: 'Counted', tags: [] }], unless), 'conflict')
})

t.test('takes over a converted context as a DCB context', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(15)
  await tiered.admin.convertContext(CONTEXT)
  await until('the context is converted', () => tiered.store('a').feature(dcbFeature).isActive)
  await append(tiered.store('a'), [{ id: 'tagged', name: 'Tagged', tags: ['seat=1'] }])
  const fs = await loseState(tiered)
  await t.rejects(takeOver(t, fs), /create the context with --dcb/)
  const store = await takeOver(t, fs, { dcb: true })
  await until('the tags are indexed', () => store.feature(dcbFeature).isActive)
  t.same(await source(store, { from: 0, criteria: [{ tags: ['seat=1'] }] }), ['tagged'])
  await t.rejects(store.feature(aggregateFeature).append([event('long', 14)]), { code: 'AXONIQ-2000' })
})

t.test(
  "takes over a SECONDARY, and a primary whose stubs were replaced with the SECONDARY's files",
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
    await tiered.fill(35)
    const events = await streamOf(tiered.store('a'))
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    await tiered.untilFiles({ a: '---E', s: 'EEEE' })
    await tiered.untilEvent(34, 's')
    const secondary = await loseState(tiered, 's')
    const primary = await loseState(tiered, 'a')
    await t.rejects(
      takeOver(t, primary),
      /offloaded the events in .*0\.events to a SECONDARY.*replace the stub file of each offloaded segment/
    )
    for (const token of [0, 10, 20])
      await writeFileAndSync(primary, file(token), [secondary.contentOf(file(token))])
    for (const fs of [primary, secondary]) t.same(await streamOf(await takeOver(t, fs)), events)
  }
)

t.test('takes over the events before a corruption if the advice in the error is followed', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(25)
  const events = await streamOf(tiered.store('a'))
  const fs = await loseState(tiered)
  fs.flipBit(file(10), 20_000, 1)
  const refusal = await takeOver(t, fs).then(String, String)
  const [, token, bytes] = /from token (\d+) on.*truncate that file to (\d+) bytes/.exec(refusal)!
  await (await fs.open(file(10), 'write')).truncate(Number(bytes))
  await fs.remove(file(20))
  t.equal(token, '13')
  t.same(await streamOf(await takeOver(t, fs)), events.slice(0, 13))
})

t.test(
  'an initial member with peers is not advised to take over unknown events, because it cannot',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP' })
    const { nodes } = tiered
    await tiered.fill(15)
    await tiered.untilEvent(14, 'p')
    await checkpointed(nodes.node('p'), tiered.group)
    const { disk, eventStore } = nodes.node('p')
    await writeFileAndSync(disk.fs, file(0, 'other'), [disk.fs.contentOf(file(0))])
    await disk.fs.syncDirectory('/events/other')
    await tiered.admin.createContext({ context: 'other', replicationGroup: CONTEXT })
    await until('the node refuses to open the context', () => eventStore.corruptContexts.has('other'))
    t.match(eventStore.corruptContexts.get('other'), /move the directory elsewhere, and restart the node/)
    t.notMatch(eventStore.corruptContexts.get('other'), /take-over-unknown/)

    nodes.crash('p')
    await disk.fs.rename('/events/other', '/aside')
    const restarted = (await nodes.start('p', disk)).eventStore
    await nodes.append('other')
    await until('the node follows the leader', () => restarted.knownHead('other') === 1)
  }
)
