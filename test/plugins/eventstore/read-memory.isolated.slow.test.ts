import t from 'tap'
import { eventService } from '../../../plugins/eventstore/event-service.js'
import { aggregateFeature, keyedSnapshotFeature, snapshotFeature } from '../../../src/eventstore/index.js'
import { unlimitedReservation } from '../../../src/kernel/index.js'
import { ListSnapshotsRequest, SnapshottedSourceRequest } from '../../../src/wire/generated/dcb.js'
import { GetAggregateSnapshotsRequest } from '../../../src/wire/generated/event.js'
import type { StreamCall, StreamMethod } from '../../../src/wire/grpc/index.js'
import { encodeMessage, wrapMessage } from '../../../src/wire/index.js'
import { dcbDisk } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { Member } from '../../eventstore/transfer-fixture.js'
import { sourceRequest } from '../../support/dcb-messages.js'
import { dcbServiceOf } from '../../support/dcb-port.js'
import { NO_INTERCEPTION } from '../../support/interception.js'
import { liveBytes } from '../../support/live-memory.js'
import { aggregateRequest, MESSAGE_BYTES_MAX, STALL_TIMEOUT_MS } from './service-fixture.js'

const STREAMS = 20
const KEY = Buffer.from('key')
const ALL = sourceRequest({ from: 0, criteria: [] })
const TAGGED = sourceRequest({ from: 0, criteria: [{ tags: ['Order=a'] }] })
const SNAPSHOTS = encodeMessage(GetAggregateSnapshotsRequest, {
  aggregateId: 'a',
  initialSequence: 0,
  maxSequence: 0,
  maxResults: 0
})

const READS: [context: 'classic' | 'DCB', method: string, request: Buffer][] = [
  ['classic', 'EventStore/ListAggregateEvents', aggregateRequest({})],
  ['classic', 'EventStore/ListAggregateEvents', aggregateRequest({ allowSnapshots: true })],
  ['classic', 'EventStore/ListAggregateSnapshots', SNAPSHOTS],
  ['DCB', 'EventStore/ListAggregateEvents', aggregateRequest({})],
  ['DCB', 'DcbEventStore/Source', ALL],
  ['DCB', 'DcbEventStore/Source', TAGGED],
  ['DCB', 'DcbEventStore/Stream', ALL],
  [
    'DCB',
    'DcbSnapshotStore/List',
    encodeMessage(ListSnapshotsRequest, { key: KEY, fromSequence: 0, toSequence: 9 })
  ],
  [
    'DCB',
    'SnapshottedDcbEventStore/Source',
    encodeMessage(SnapshottedSourceRequest, { snapshotKey: KEY, criterion: [] })
  ]
]

// An event above 512 KiB is read in a batch of its own.
for (const eventBytes of [400_000, 900_000])
  await t.test(
    `a paused stream does not retain a message of ${eventBytes} bytes that it has sent`,
    async t => {
      const members = {
        classic: await Member.open({ ...dcbDisk(), dcb: false }),
        DCB: await Member.open(dcbDisk())
      }
      const [classic, dcb] = [members.classic.store, members.DCB.store]
      for (let sequence = 0; sequence < 6; sequence++) {
        const large = event('a', sequence, 1000, 'x'.repeat(eventBytes))
        for (const store of [classic, dcb]) await store.feature(aggregateFeature).append([large])
        if (sequence > 1) continue
        await classic.feature(snapshotFeature).append(large)
        const snapshot = wrapMessage(3, Buffer.alloc(eventBytes))
        await dcb.feature(keyedSnapshotFeature).add(KEY, { sequence: BigInt(sequence), snapshot }, false)
      }

      for (const [context, name, request] of READS) {
        const { eventStore, clock } = members[context]
        const options = {
          interception: NO_INTERCEPTION,
          clock,
          stallTimeoutMs: STALL_TIMEOUT_MS,
          limits: dcb.limits,
          messageBytesMax: MESSAGE_BYTES_MAX
        }
        const methods = [
          ...eventService(eventStore, options).methods,
          ...dcbServiceOf(eventStore, options).methods
        ]
        const method = methods.find(({ path }) => path.endsWith(`.${name}`)) as StreamMethod
        const readFirstMessage = () =>
          new Promise<number>((resolve, fail) => {
            const write = ({ length }: Buffer) => Boolean(resolve(length))
            const call = {
              context: 'default',
              peer: 'client',
              memory: unlimitedReservation(),
              write,
              end() {},
              fail
            }
            const stream = method.open(call as unknown as StreamCall)
            t.teardown(() => stream.onCancel())
            stream.onMessage(request)
          })
        // The first read fills the caches.
        t.ok((await readFirstMessage()) > eventBytes)
        const baseBytes = await liveBytes()
        for (let i = 0; i < STREAMS; i++) await readFirstMessage()
        const bytesPerStream = ((await liveBytes()) - baseBytes) / STREAMS
        t.ok(
          bytesPerStream < eventBytes / 4,
          `${name} in a ${context} context retains ${Math.round(bytesPerStream)} bytes`
        )
      }
    }
  )
