import t from 'tap'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { BackupVolume } from '../../plugins/backup/memory-backups.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, write } from './corruption.js'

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
