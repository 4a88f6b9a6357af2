import t from 'tap'
import { aggregateFeature, streamFeature, transformationFeature } from '../../../src/eventstore/index.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { connectTo } from '../../eventstore/streams/stream-fixture.js'
import {
  beginApplying,
  filesWithSecret,
  isFinished,
  SECRET
} from '../../eventstore/transformations/transformation-fixture.js'
import { streamProperties } from '../../support/stream-client.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../retention/tiered-nodes.js'

const BLANKED = { from: 0, criteria: [{ tags: ['Order=jane'], names: ['empty'] }] }

for (const [state, blocked] of [
  ['APPLYING', ['a', 'b']],
  ['APPLIED', ['a']]
] as const) {
  t.test(
    `a survivor with old files finishes a transformation that is ${state}, and keeps tags and streams`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' }, { dcb: true })
      const { nodes } = tiered
      const diskOf = (name: string) => nodes.node(name).disk.fs
      const transformationsOf = (name: string) =>
        tiered.has(name) ? tiered.store(name).state.stateOf(transformationFeature) : undefined
      await nodes.settled()
      await nodes.append(CONTEXT)
      const lost = tiered.store('b')
      await lost.feature(aggregateFeature).append([event('jane', 0, 1000, SECRET)])
      const token = lost.lastToken()
      await lost.feature(streamFeature).create('s', streamProperties({ segments: 1 }))
      for (const name of blocked)
        diskOf(name).injectFault((operation, path) =>
          operation === 'open' && path.endsWith('rewritten.unfinished') ? new Error('not now') : undefined
        )
      await beginApplying(lost, new Map([[token, undefined]]))
      await until(
        `a sees the transformation as ${state}`,
        () => transformationsOf('a')?.saved.newest?.state === state
      )
      diskOf('b').injectFault(undefined)
      const disk = nodes.crash('b')

      const { quorumRecovery } = nodes.node('a').cluster
      const scope = { context: CONTEXT }
      await quorumRecovery.recover({
        ...(await eventually(() => quorumRecovery.preview(scope))),
        ...scope,
        by: 'me'
      })
      await nodes.append(CONTEXT)
      diskOf('a').injectFault(undefined)
      const store = tiered.store('a')
      await until('a has rewritten its file', () => isFinished(store))
      t.same(await source(store, BLANKED), ['jane/0'])
      t.equal(await append(store, [{ id: 'no', name: 'No', tags: [] }], BLANKED), 'conflict')
      const client = connectTo(store, 's')
      await until('the stream delivers the event', () => client.tokens.includes(token))

      await store.feature(transformationFeature).compact()
      await nodes.start('b', disk)
      await eventually(() => tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PASSIVE_BACKUP' }))
      // The superseded replica still has the old content, so compaction does not finish on b until an operator purges that replica.
      const { quarantine } = nodes.node('b').cluster
      await until('b has the transformation', () => transformationsOf('b')?.saved.version === 1)
      t.not(transformationsOf('b')?.finishedCompactions, 1)
      for (const { id } of await quarantine.list()) await quarantine.purge(id)
      for (const name of ['a', 'b']) {
        await until(`${name} has compacted`, () => transformationsOf(name)?.finishedCompactions === 1)
        t.same(filesWithSecret(diskOf(name)), [], name)
      }
      t.same(nodes.fatals, [])
    }
  )
}
