import t from 'tap'
import { append } from '../../eventstore/dcb/dcb-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { flip } from './corruption.js'

t.test('a start that replays a condition over a corrupt event repairs it, and goes on', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' }, { dcb: true })
  const { nodes, group } = tiered
  const store = tiered.store('a')
  await tiered.fill(8)
  // Between the check of the condition and its entry, a segment fills and a checkpoint is taken.
  const propose = store.propose.bind(store)
  store.propose = async entry => {
    store.propose = propose
    await tiered.fill(12)
    await checkpointed(nodes.node('a'), group)
    await nodes.node('a').eventStore.checkpointer.stop()
    return propose(entry)
  }
  const tags = ['seat=1']
  t.equal(await append(store, [{ id: 'seat', name: 'Booked', tags }], { from: 8, criteria: [{ tags }] }), 12)
  await tiered.untilEvent(12, 'b')
  const disk = nodes.crash('a')
  // The crash came before the tables of tags were written.
  for (const path of disk.fs.paths.filter(path => path.endsWith('.tags'))) await disk.fs.remove(path)
  flip(disk.fs, 9)
  const { eventStore } = await nodes.start('a', disk)
  const endMs = virtualTime.monotonicMs() + 60_000
  await until(
    'the context is open, or a minute has passed',
    () => eventStore.knownHead(CONTEXT) === 13 || virtualTime.monotonicMs() > endMs
  )
  t.equal(eventStore.knownHead(CONTEXT), 13)
})
