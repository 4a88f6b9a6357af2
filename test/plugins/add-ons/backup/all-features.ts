import {
  type ContextStore,
  dcbFeature,
  keyedSnapshotFeature,
  receiptFeature,
  scheduleFeature,
  snapshotFeature,
  streamFeature,
  transformationFeature
} from '../../../../src/eventstore/index.js'
import { SchedulerMode } from '../../../../src/wire/generated/schedules.js'
import { until } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, type TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { append, source } from '../../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../../eventstore/store-fixture.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { collect, transform } from '../../../eventstore/transformations/transformation-fixture.js'
import { tagsRequest } from '../../../support/dcb-messages.js'
import { appendWith, CALLER } from '../../../support/keyed-appends.js'
import { streamProperties } from '../../../support/stream-client.js'

const KEY = Buffer.from('key')
const IN_A_YEAR_MS = Date.now() + 365 * 86_400_000

type Kind = 'classic' | 'converted' | 'DCB'

/** Fills a context with 35 events, and uses every feature of its kind. */
export async function useEverything(tiered: TieredNodes, kind: Kind): Promise<void> {
  const store = tiered.store('a')
  const snapshots = store.feature(snapshotFeature)
  const schedules = store.feature(scheduleFeature)
  const streams = store.feature(streamFeature)
  const keyedSnapshots = store.feature(keyedSnapshotFeature)
  const dcb = store.feature(dcbFeature)
  await tiered.fill(35)
  if (kind !== 'DCB') {
    await transform(store, new Map([1, 34].map(n => [n, event('long', n, 1000 + n, 'transformed')])))
    await store.feature(transformationFeature).compact()
    await snapshots.append(event('long', 33))
  }
  if (kind === 'converted') await tiered.admin.convertContext(CONTEXT)
  if (kind !== 'classic') {
    await until('it is a DCB context', () => store.feature(dcbFeature).isActive)
    await append(store, [{ id: 'tagged', name: 'Tagged', tags: ['seat=1'] }])
    await dcb.tags.add(tagsRequest(35, ['seat=added']))
    await keyedSnapshots.add(KEY, { sequence: 7n, snapshot: Buffer.alloc(0) }, false)
  }
  await appendWith(store, { key: 'request' }, event('', 0))
  await schedules.schedule(IN_A_YEAR_MS, event('reminder', 0))
  await schedules.schedule(IN_A_YEAR_MS, event('', 0), 'key:deadline')
  if (kind === 'DCB') await schedules.setMode(SchedulerMode.DISARMED)
  await streams.create(
    'stream',
    streamProperties({
      segments: 2,
      sequencingPolicy: { policyName: 'SequentialPerAggregatePolicy', parameter: [] }
    })
  )
  await streams.reset('stream', { $case: 'position', value: 32 })
  const { generation } = streams.records.get('stream')!
  const stall = { sinceMs: 1, suspect: { token: 32, type: 'Poison', id: 'e', isIsolated: true, attempts: 3 } }
  const progress = [{ generation, segment: 0, position: 31, error: 'boom', stall }]
  await streams.propose({ kind: 'progress', id: 'stream', progress })
  await streams.skip('stream', 0, 32)
  await streams.change({ streamId: 'stream', change: { $case: 'paused', value: true } })
  // This transformation stays open.
  if (kind !== 'DCB') await collect(store, new Map([[32, undefined]]))
}

/** Returns everything that clients can observe through those features. */
export async function contentOf(store: ContextStore) {
  const snapshots = store.feature(snapshotFeature)
  const streams = store.feature(streamFeature)
  const transformations = store.feature(transformationFeature)
  const keyedSnapshots = store.feature(keyedSnapshotFeature)
  const from = store.firstToken()
  const tagged = (tag: string) => source(store, { from, criteria: [{ tags: [tag] }] })
  return {
    from,
    events: await streamOf(store, from),
    snapshots: await snapshots.list('long', 0, 100, 10),
    schedules: await store.state.stateOf(scheduleFeature).stored.due(Number.MAX_SAFE_INTEGER, 10),
    schedulerMode: store.feature(scheduleFeature).mode,
    receipt: await store.feature(receiptFeature).find(CALLER, 'request'),
    // Only a leader samples the times.
    streams: Array.from(await streams.list(), stream => ({
      ...stream,
      progress: { ...stream.progress, lagMs: undefined, advancedAtMs: undefined }
    })),
    transformations: JSON.stringify(await transformations.list()),
    dcb: store.feature(dcbFeature).isActive && [
      await tagged('seat=1'),
      await tagged('seat=added'),
      await keyedSnapshots.last(KEY)
    ]
  }
}
