import type { InitializationProperties } from '../../src/wire/generated/persistent-streams.js'
import {
  listedSegments,
  STREAM_SERVICE,
  StreamClient,
  streamProperties
} from '../../test/support/stream-client.js'
import type { Connection } from '../grpc/connection.js'
import { FieldCursor } from '../grpc/protobuf.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import type { ClassicClient } from '../systems/myelin-client.js'
import { expectCount } from '../systems/system.js'
import { compareSides, STORED_EVENTS, WORKLOADS, type Workload } from '../workloads.js'

const RATIO_MIN = 0.7
const BATCH = 100
/** The same number of permits that Axon Framework uses. */
const PERMITS = 5000
const REFILL = 2500
const CASES: Readonly<Record<string, Partial<InitializationProperties>>> = {
  '1 segment': {},
  '4 segments': { segments: 4 },
  '16 segments': { segments: 16 },
  '4 segments, filter': { segments: 4, filter: 'payloadType != "x"' }
}
let streamCount = 0

/** Compares persistent streams with ListEvents. */
export function streams(run: Run): Promise<void> {
  return withMyelin({ contexts: ['default'], classicPrefix: 'default' }, async system => {
    await listedSegments(system.server().url)
    const replay = { ...WORKLOADS['classic-replay'], context: 'default' }
    const persistent = Object.entries(CASES).map(([name, properties]) => {
      const loop: Workload['loop'] = client => () => readAll((client as ClassicClient).connection, properties)
      return { name, system, workload: { ...replay, loop } }
    })
    const [listEvents, ...others] = await compareSides(run, replay.title, [
      { name: 'ListEvents', system, workload: replay },
      ...persistent
    ])
    for (const series of others.filter(({ name }) => CASES[name]!.filter === undefined))
      run.atLeast(`rate ratio with ${series.name}`, ratioOf(series, listEvents!, 'perSecond'), RATIO_MIN)
  })
}

/** Reads all events through a new persistent stream, and acknowledges them in batches. */
async function readAll(connection: Connection, properties: Partial<InitializationProperties>): Promise<void> {
  const cursor = new FieldCursor()
  const bySegment: number[] = []
  let received = 0
  const call = connection.start(`${STREAM_SERVICE}/OpenStream`, (bytes, from, to) => {
    // A StreamSignal has a segment (1) and an event (2), whose EventWithToken (1) has the token (1).
    const segment = cursor.reset(bytes, from, to).find(1) ? cursor.value : 0
    if (!cursor.reset(bytes, from, to).find(2)) return stream.receive(Buffer.from(bytes.subarray(from, to)))
    if (++received === STORED_EVENTS) return connection.cancel(call)
    bySegment[segment] = (bySegment[segment] ?? 0) + 1
    if (bySegment[segment] % BATCH !== 0) return
    cursor.enter().find(1)
    stream.acknowledge(segment, cursor.enter().find(1) ? cursor.value : 0)
    if (bySegment[segment] % REFILL === 0) stream.request(segment, REFILL)
  })
  const stream = new StreamClient(request => connection.send(call, request))
  stream.permits = PERMITS
  stream.open(`stream-${streamCount++}`, streamProperties(properties))
  await call.done
  expectCount('events from a persistent stream', received, STORED_EVENTS)
}
