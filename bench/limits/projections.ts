import { StreamRequest } from '../../src/wire/generated/persistent-streams.js'
import { encodeMessage } from '../../src/wire/index.js'
import { STREAM_SERVICE, streamProperties } from '../../test/support/stream-client.js'
import type { Connection } from '../grpc/connection.js'
import { FieldCursor, field, integerField, message } from '../grpc/protobuf.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { ClassicClient, classicEventFields, PATHS, TAGGED_EVENT } from '../systems/myelin-client.js'
import { EVENT_TYPE, Template } from '../systems/sample-event.js'
import { BATCH_EVENTS, expectCount } from '../systems/system.js'
import {
  compareSides,
  markFilled,
  newEntities,
  STORED_EVENTS,
  WORKLOADS,
  type Workload
} from '../workloads.js'

const RATIO_MIN = 0.7
/** The default `batchSize` of `myelin/client`. It has permits for two batches of each segment. */
const BATCH = 100
/** The stored events have these in rotation. */
const TYPES = Array.from({ length: 10 }, (_, i) => `${EVENT_TYPE.slice(0, -1)}${i}`)

interface Projection {
  readonly types: number
  readonly segments: number
  /** The entity's key in a DCB context, and its type in a classic one. */
  readonly tags?: string[]
}

const CASES: Readonly<Record<string, Projection>> = {
  '9 of 10 types': { types: 9, segments: 1 },
  '1 of 10 types': { types: 1, segments: 1 },
  '9 of 10 types, 4 segments by tag': { types: 9, segments: 4, tags: ['account', 'Account'] }
}
let streamCount = 0

/**
 * Compares what a TypeScript projection asks of the server with ListEvents, which sends the same kind of event. Rates count the stored
 * events, whether or not they match. `--rows` selects a kind of context.
 */
export async function projections(run: Run): Promise<void> {
  for (const context of run.overrides.rows?.split(',') ?? ['classic', 'dcb'])
    await withMyelin({ contexts: [context] }, async system => {
      const { connection } = await system.connect({ context })
      await fillWithTypes(connection, context === 'classic')
      connection.close()
      markFilled(system, STORED_EVENTS, { context })
      const replay = { ...WORKLOADS.replay, context }
      const side = (name: string, read: (connection: Connection) => Promise<void>) => {
        const loop: Workload['loop'] = client => () => read((client as ClassicClient).connection)
        return { name, system, workload: { ...replay, loop } }
      }
      const [plain, ...others] = await compareSides(run, `${context} ${replay.title}`, [
        side('ListEvents', connection => new ClassicClient(connection).replay(STORED_EVENTS)),
        ...Object.entries(CASES).map(([name, each]) => side(name, connection => project(connection, each))),
        ...(context === 'dcb' ? [{ name: 'DcbEventStore.Stream', system, workload: replay }] : [])
      ])
      for (const series of others.filter(({ name }) => name in CASES))
        run.atLeast(`rate ratio with ${series.name}`, ratioOf(series, plain!, 'perSecond'), RATIO_MIN)
    })
}

async function fillWithTypes(connection: Connection, isClassic: boolean): Promise<void> {
  const sample = (isClassic ? classicEventFields(0) : TAGGED_EVENT).toString('latin1')
  const events = TYPES.map(type => new Template(Buffer.from(sample.replace(EVENT_TYPE, type), 'latin1')))
  for (let stored = 0; stored < STORED_EVENTS; stored += BATCH_EVENTS) {
    const call = connection.start(isClassic ? PATHS.appendEvent : PATHS.append)
    for (let i = 0; i < BATCH_EVENTS; i++)
      connection.send(call, events[i % TYPES.length]!.fill(newEntities(1)), i === BATCH_EVENTS - 1)
    await call.done
  }
}

/** Replays the events with the requests of `src/client/projections`, but neither decodes nor handles them. */
async function project(connection: Connection, { types, segments, tags }: Projection): Promise<void> {
  const expected = (STORED_EVENTS * types) / TYPES.length
  const cursor = new FieldCursor()
  const bySegment = new Array<number>(segments).fill(0)
  const send = (request: StreamRequest) => connection.send(call, encodeMessage(StreamRequest, request))
  const grant = (segment: number, permits: number) =>
    connection.send(call, field(3, integerField(1, segment), integerField(2, permits)))
  let received = 0
  const call = connection.start(`${STREAM_SERVICE}/OpenStream`, (bytes, from, to) => {
    // A StreamSignal has a segment (1), and either opens it (4), or has an event (2) whose EventWithToken (1) has the token (1).
    const segment = cursor.reset(bytes, from, to).find(1) ? cursor.value : 0
    if (!cursor.reset(bytes, from, to).find(2)) {
      if (!cursor.reset(bytes, from, to).find(4)) return
      grant(segment, 2 * BATCH)
      return send({ request: { $case: 'seek', value: { segment, token: 0 } } })
    }
    if (++received === expected) return connection.cancel(call)
    if (++bySegment[segment]! % BATCH !== 0) return
    cursor.enter().find(1)
    cursor.enter().find(1)
    connection.send(call, field(2, message(integerField(1, segment), integerField(2, cursor.value))))
    grant(segment, BATCH)
  })
  const initializationProperties = streamProperties({
    segments,
    filter: `payloadType in [${TYPES.slice(-types).map(type => `"${type}"`)}]`,
    sequencingPolicy: tags && { policyName: 'TagSequencingPolicy', parameter: tags }
  })
  const open = {
    clientId: 'bench',
    storeId: 'bench',
    confirms: true,
    keepsOrder: true,
    initializationProperties
  }
  send({
    request: { $case: 'open', value: { ...open, streamId: `projection-${streamCount++}` } },
    history: ''
  })
  await call.done
  expectCount('events for a projection', received, expected)
}
