import t from 'tap'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, scrub, write } from './corruption.js'

t.test('a transformed file from another context is not mistaken for a newer version', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { disk } = tiered.nodes.node('a')
  await tiered.fill(15)
  await transform(tiered.store('a'), new Map([[3, event('long', 3, 1003, 'foreign')]]))
  const foreign = Buffer.from(disk.fs.contentOf(fileOf(0)))
  await tiered.admin.deleteContext(CONTEXT)
  await tiered.admin.createContext({ context: CONTEXT })
  await until('the context is open', () => tiered.has('a'))
  await tiered.fill(15)
  await checkpointed(tiered.nodes.node('a'), tiered.group)
  tiered.nodes.crash('a')
  await write(disk.fs, fileOf(0).replace(CONTEXT, `${CONTEXT}.2`), foreign)
  await tiered.nodes.start('a', disk)
  await t.rejects(streamOf(tiered.store('a')), /belongs to another segment/)
  t.same(await scrub(tiered, 'a'), ['0-9'])
})
