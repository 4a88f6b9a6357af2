import t from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { BackupVolume } from '../../plugins/add-ons/backup/memory-backups.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, scrub, whileDown, write } from './corruption.js'

t.test('a file from before an erasure is not served if it is copied over the open file', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const aggregates = tiered.store('a').feature(aggregateFeature)
  await aggregates.append([event('customer', 0, 1000, 'Jane Roe, 12 High Street')])
  for (let n = 0; n < 15; n++) await aggregates.append([event('long', n, 1000, 'x'.repeat(6000))])
  await tiered.restart('a')
  const { fs } = tiered.nodes.node('a').disk
  const old = fs.contentOf(fileOf(0))
  await transform(tiered.store('a'), new Map([[0, undefined]]))
  const read = async () => {
    const request = { aggregateId: 'customer', initialSequence: 0, maxSequence: 0 }
    return String((await tiered.store('a').feature(aggregateFeature).events(request).next()).value)
  }
  t.notMatch(await read(), /Jane Roe/)
  t.not(fs.contentOf(fileOf(0)).length, old.length, 'the versions differ in length')
  // Overwrite in place and keep the inode, as `cp` does.
  const file = await fs.open(fileOf(0), 'write')
  await file.truncate(0)
  await file.write([old], 0)
  t.notMatch(await read().catch(String), /Jane Roe/)
})

t.test(
  'a file from before an erasure is not served if it is put back between a restore and the first start',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    await tiered.fill(15)
    await tiered.restart('a')
    const old = tiered.nodes.node('a').disk.fs.contentOf(fileOf(0))
    await transform(tiered.store('a'), new Map([[3, event('long', 3, 1003, 'erased')]]))
    const volume = new BackupVolume()
    await volume.create(tiered.nodes.node('a'), '1')
    const disk = await volume.restore('1', 'r')
    await write(disk.fs, fileOf(0), old)
    const store = (await tiered.nodes.start('r', disk)).eventStore.get(CONTEXT)
    t.notOk((await streamOf(store).catch(() => []))[3]?.includes('xxx'), 'the erased content is not served')
  }
)

t.test(
  'a file from before an erasure is not served by the context that adopts the preserved store',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    await tiered.fill(15)
    await tiered.restart('a')
    const old = tiered.nodes.node('a').disk.fs.contentOf(fileOf(0))
    await transform(tiered.store('a'), new Map([[3, event('long', 3, 1003, 'erased')]]))
    await whileDown(tiered, ['a'], fs => write(fs, fileOf(0), old))
    await t.rejects(streamOf(tiered.store('a')), /older version/)
    const read = async () => {
      await tiered.admin.deleteContext(CONTEXT, { preserveEventStore: true })
      await tiered.admin.createContext({ context: CONTEXT })
      await until('the context is open', () => tiered.has('a'))
      return (await streamOf(tiered.store('a')))[3]!
    }
    t.notOk((await read().catch(() => '')).includes('xxx'), 'the erased content is not served')
  }
)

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
