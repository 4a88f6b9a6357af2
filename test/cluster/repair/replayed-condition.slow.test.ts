import t, { type Test } from 'tap'
import { StorageIoError } from '../../../src/storage/index.js'
import { append } from '../../eventstore/dcb/dcb-fixture.js'
import type { MemoryDisk } from '../memory/memory-node.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, scrub } from './corruption.js'

t.test(
  'a replay at startup that evaluates a condition over a corrupt event repairs the event and continues',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' }, { dcb: true })
    const { nodes, group } = tiered
    const store = tiered.store('a')
    await tiered.fill(8)
    // Between the condition check and its log entry, fill a segment and take a checkpoint.
    const propose = store.propose.bind(store)
    store.propose = async entry => {
      store.propose = propose
      await tiered.fill(12)
      await checkpointed(nodes.node('a'), group)
      await nodes.node('a').eventStore.checkpointer.stop()
      return propose(entry)
    }
    const tags = ['seat=1']
    t.equal(
      await append(store, [{ id: 'seat', name: 'Booked', tags }], { from: 8, criteria: [{ tags }] }),
      12
    )
    await tiered.untilEvent(12, 'b')
    const disk = nodes.crash('a')
    // Simulate a crash before the tag tables were written.
    for (const path of disk.fs.paths.filter(path => path.endsWith('.tags'))) await disk.fs.remove(path)
    flip(disk.fs, 9)
    const { eventStore } = await nodes.start('a', disk)
    const endMs = virtualTime.monotonicMs() + 60_000
    await until(
      'the context is open or a minute has passed',
      () => eventStore.knownHead(CONTEXT) === 13 || virtualTime.monotonicMs() > endMs
    )
    t.equal(eventStore.knownHead(CONTEXT), 13)
  }
)

/** Crashes follower b just before an entry whose condition requires a search of events 8 to 11. */
async function crashBeforeCondition(t: Test) {
  const roles = { a: 'PRIMARY', b: 'PASSIVE_BACKUP' }
  const tiered = await TieredNodes.form(t, roles, { dcb: true, secondaryTimeoutMs: 500 })
  const { nodes, group } = tiered
  const store = tiered.store('a')
  await tiered.fill(8)
  let disk!: MemoryDisk
  const propose = store.propose.bind(store)
  store.propose = async entry => {
    store.propose = propose
    await tiered.fill(12)
    await tiered.untilEvent(11, 'b')
    for (const name of ['a', 'b']) await checkpointed(nodes.node(name), group)
    disk = nodes.crash('b')
    return propose(entry)
  }
  const tags = ['seat=1']
  t.equal(await append(store, [{ id: 'seat', name: 'Booked', tags }], { from: 8, criteria: [{ tags }] }), 12)
  for (const path of disk.fs.paths.filter(path => path.endsWith('.tags'))) await disk.fs.remove(path)
  return { tiered, nodes, group, disk }
}

t.test(
  'a follower whose condition check hits an I/O error continues once its volume works again',
  async t => {
    const { tiered, nodes, group, disk } = await crashBeforeCondition(t)
    const context = { name: CONTEXT, group }
    // Let the first read succeed: the replica reads the footer in order to open.
    let reads = 0
    disk.fs.injectFault((operation, path) =>
      operation === 'read' && path === fileOf(0) && ++reads > 1
        ? new StorageIoError(`${path}: ESTALE`)
        : undefined
    )
    const { eventStore } = await nodes.start('b', disk)
    await until('b has stopped the context', () => eventStore.hasFailed(context))
    disk.fs.injectFault(undefined)
    await until('b has reopened the context', () => !eventStore.hasFailed(context))
    await tiered.untilEvent(12, 'b')
    t.strictSame(nodes.fatals, [])
  }
)

t.test('a follower whose condition check hits a corrupt event continues after a delayed repair', async t => {
  const { tiered, nodes, group, disk } = await crashBeforeCondition(t)
  const leaderFs = nodes.node('a').disk.fs
  for (const fs of [disk.fs, leaderFs]) flip(fs, 9)
  const { eventStore, consensus } = await nodes.start('b', disk)
  await until('b is stuck at the entry', () => consensus.isStuck(group))
  t.equal(eventStore.knownHead(CONTEXT), 12)

  flip(leaderFs, 9)
  t.same(await scrub(tiered, 'a'), [])
  eventStore.integrity.repairer.retryNow()
  await tiered.untilEvent(12, 'b')
})
