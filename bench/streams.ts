// Alternately reads the same events with ListEvents and with persistent streams. Exits with 1 if an unfiltered stream is too slow.
import { parseArgs } from 'node:util'
import { GetEventsRequest } from '../src/wire/generated/event.js'
import type { InitializationProperties } from '../src/wire/generated/persistent-streams.js'
import { encodeMessage, FieldReader } from '../src/wire/index.js'
import { BytesClient } from '../test/support/bytes-client.js'
import { ServerProcess } from '../test/support/server-process.js'
import {
  listedSegments,
  STREAM_SERVICE,
  StreamClient,
  streamProperties
} from '../test/support/stream-client.js'
import { cpuMicros } from './measure.js'
import { median } from './raft/stats.js'
import { fill } from './scenarios/append.js'

const RATIO_MIN = 0.7
const BATCH = 100
/** The same number of permits that Axon Framework uses. */
const PERMITS = 5000
const REFILL = 2500
/** The Protobuf tags on the path from a `StreamSignal` to its token. */
const TAGS = { segment: 8, streamEvent: 18, withToken: 10, token: 8 }

const { values } = parseArgs({
  options: { events: { type: 'string', default: '200000' }, rounds: { type: 'string', default: '5' } }
})
const count = Number(values.events)
const server = await ServerProcess.start()
const client = new BytesClient(server.address)
let streams = 0
try {
  await fill([client], count)
  await listedSegments(server.url)
  const cases = [
    { name: 'ListEvents', read: listEvents },
    { name: '1 segment', read: () => persistent({}) },
    { name: '4 segments', read: () => persistent({ segments: 4 }) },
    { name: '16 segments', read: () => persistent({ segments: 16 }) },
    { name: '4 segments, filter', read: () => persistent({ segments: 4, filter: 'payloadType != "x"' }) }
  ].map(one => ({ ...one, rates: [] as number[], micros: [] as number[] }))
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { read, rates, micros } of cases) {
      const [beganMs, usedMicros] = [performance.now(), cpuMicros(server.pid)!]
      await read()
      rates.push((count * 1000) / (performance.now() - beganMs))
      micros.push((cpuMicros(server.pid)! - usedMicros) / count)
    }
  }
  for (const { name, rates, micros } of cases) {
    const ratio = median(rates.map((rate, round) => rate / cases[0]!.rates[round]!))
    console.log(
      `${name}: ${median(rates).toFixed(0)} events/s (${ratio.toFixed(2)}), ${median(micros).toFixed(2)} us of server CPU per event`
    )
    if (ratio < RATIO_MIN && !name.endsWith('filter')) process.exitCode = 1
  }
} finally {
  client.close()
  await server.stop()
  await server.remove()
}

function listEvents(): Promise<void> {
  const call = client.duplex('/io.axoniq.axonserver.grpc.event.EventStore/ListEvents')
  const permit = (numberOfPermits: number) =>
    call.write(
      encodeMessage(GetEventsRequest, { ...GetEventsRequest.decode(Buffer.alloc(0)), numberOfPermits })
    )
  let received = 0
  permit(PERMITS)
  call.on('data', () => {
    if (++received === count) call.end()
    else if (received < count && received % REFILL === 0) permit(REFILL)
  })
  return new Promise((resolve, reject) => call.on('error', reject).on('end', resolve))
}

/** Reads all events through a persistent stream. Like `listEvents`, it does not decode them. */
function persistent(properties: Partial<InitializationProperties>): Promise<void> {
  const call = client.duplex(`${STREAM_SERVICE}/OpenStream`)
  const stream = new StreamClient(request => call.write(request))
  const bySegment: number[] = []
  let received = 0
  stream.permits = PERMITS
  stream.open(`stream-${streams++}`, streamProperties(properties))
  call.on('data', (signal: Buffer) => {
    const reader = new FieldReader(signal)
    const segment = reader.find(TAGS.segment) ? reader.int32() : 0
    if (!reader.find(TAGS.streamEvent)) return stream.receive(signal)
    if (++received === count) call.end()
    bySegment[segment] = (bySegment[segment] ?? 0) + 1
    if (received >= count || bySegment[segment] % BATCH !== 0) return
    stream.acknowledge(segment, tokenOf(reader.message()))
    if (bySegment[segment] % REFILL === 0) stream.request(segment, REFILL)
  })
  return new Promise((resolve, reject) => call.on('error', reject).on('end', resolve))
}

function tokenOf(streamEvent: FieldReader): number {
  streamEvent.find(TAGS.withToken)
  const withToken = streamEvent.message()
  return withToken.find(TAGS.token) ? withToken.int64() : 0
}
