import t from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf } from './corruption.js'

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
    const request = { aggregateId: 'customer', initialSequence: 0, maxSequence: 0, allowSnapshots: false }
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
