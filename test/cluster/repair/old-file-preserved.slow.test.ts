import t from 'tap'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, whileDown, write } from './corruption.js'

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
