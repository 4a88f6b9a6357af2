import t, { type Test } from 'tap'
import { StorageFullError } from '../../../src/storage/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { beginApplying, isFinished } from '../../eventstore/transformations/transformation-fixture.js'
import { until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf } from './corruption.js'

const CHANGES = new Map([3, 13].map(token => [token, event('long', token, 1000 + token, 'erased')]))

/** Forms a cluster in which node `a` has rewritten the first of two segments and is stuck. The other nodes have rewritten none. */
async function halfTransformed(t: Test, roles: Record<string, string>): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(t, roles)
  const isRewritten = () => tiered.logged('rewrote an event segment').length > 0
  await tiered.fill(25)
  for (const name of Object.keys(roles))
    tiered.nodes.node(name).disk.fs.injectFault((operation, path) => {
      const fails = operation === 'write' && path.endsWith('rewritten.unfinished')
      return fails && (name !== 'a' || isRewritten()) ? new StorageFullError('full') : undefined
    })
  await beginApplying(tiered.store('a'), CHANGES)
  await until('the first segment is rewritten', isRewritten)
  for (const name of Object.keys(roles))
    await until(`${name} has the transformation`, () => !isFinished(tiered.store(name)))
  return tiered
}

async function preserveAndCreate(tiered: TieredNodes, node: string): Promise<void> {
  await tiered.admin.deleteContext(CONTEXT, { preserveEventStore: true })
  await tiered.admin.createContext({ context: CONTEXT, roles: [{ node, role: 'PRIMARY' }] })
  await until('the context is open', () => tiered.has(node))
}

t.test(
  'a store that is preserved during a transformation finishes the transformation afterwards',
  async t => {
    const tiered = await halfTransformed(t, { a: 'PRIMARY' })
    await preserveAndCreate(tiered, 'a')
    tiered.nodes.node('a').disk.fs.injectFault(undefined)
    await until('the transformation is finished', () => isFinished(tiered.store('a')))
    const events = await streamOf(tiered.store('a'))
    t.same(
      range(0, 25).filter(token => events[token]!.includes('erased')),
      [3, 13]
    )
  }
)

t.test('a rewritten file that is not in the manifest yet is not repaired to its old version', async t => {
  const tiered = await halfTransformed(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const { fs } = tiered.nodes.node('a').disk
  const rewritten = Buffer.from(fs.contentOf(fileOf(0)))
  await preserveAndCreate(tiered, 'b')
  await tiered.admin.setMember(CONTEXT, { node: 'a', role: 'PASSIVE_BACKUP' })
  await tiered.untilEvent(24, 'a')
  for (const name of ['a', 'b']) tiered.nodes.node(name).disk.fs.injectFault(undefined)
  await until('both nodes have finished', () => ['a', 'b'].every(name => isFinished(tiered.store(name))))
  t.ok(fs.contentOf(fileOf(0).replace(CONTEXT, `${CONTEXT}.2`)).equals(rewritten))
})

for (const recreations of [1, 2])
  t.test(
    `members with outdated stubs get the rewritten files from the store of a SECONDARY, after ${recreations} recreations`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' }, { secondaryTimeoutMs: 500 })
      const { admin, nodes } = tiered
      await tiered.fill(25)
      await admin.updateContext(CONTEXT, AT_ONCE)
      await tiered.untilFiles({ a: '--E', s: 'EEE' })
      const { fs } = nodes.node('a').disk
      fs.injectFault((operation, path) =>
        operation === 'write' && path.endsWith('rewritten.unfinished')
          ? new StorageFullError('full')
          : undefined
      )
      await beginApplying(tiered.store('a'), CHANGES)
      await until('s has rewritten its files', () => tiered.logged('rewrote an event segment').length === 2)
      for (let i = 0; i < recreations; i++) {
        await until('the members have settled', () => nodes.isSettled)
        await preserveAndCreate(tiered, 'a')
        await admin.setMember(CONTEXT, { node: 's', role: 'SECONDARY' })
        await until('s has a replica', () => tiered.has('s'))
        await tiered.untilEvent(24, 's')
      }
      fs.injectFault(undefined)
      await until('a has finished', () => isFinished(tiered.store('a')))
      await until('s has finished', () => isFinished(tiered.store('s')))
      await until('s has the files', () => tiered.store('s').state.segments.retention.offloaded.length === 0)
      t.same(await tiered.read('a'), range(0, 25))
    }
  )

t.test('an outdated stub is also updated if it spans a file that the transformation left alone', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: '' }, { secondaryTimeoutMs: 500 })
  const { admin, nodes } = tiered
  // Each segment of `a` spans several files of `s`, and only one of those has a change.
  nodes.segmentBytes.set('s', 20_000)
  await nodes.restart('s')
  await admin.setMember(CONTEXT, { node: 's', role: 'SECONDARY' })
  await until('s has a replica', () => nodes.isSettled && tiered.has('s'))
  await tiered.fill(25)
  await admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '--E' })
  t.ok(tiered.files('s').length > 3)
  const { fs } = nodes.node('a').disk
  fs.injectFault((operation, path) =>
    operation === 'write' && path.endsWith('rewritten.unfinished') ? new StorageFullError('full') : undefined
  )
  await beginApplying(tiered.store('a'), CHANGES)
  await until('s has rewritten its files', () => tiered.logged('rewrote an event segment').length === 2)
  await preserveAndCreate(tiered, 'a')
  await admin.setMember(CONTEXT, { node: 's', role: 'SECONDARY' })
  await tiered.untilEvent(24, 's')
  fs.injectFault(undefined)
  await until('both have finished', () => ['a', 's'].every(name => isFinished(tiered.store(name))))
  const events = await streamOf(tiered.store('a'))
  t.same(
    range(0, 25).filter(token => events[token]!.includes('erased')),
    [3, 13]
  )
})
