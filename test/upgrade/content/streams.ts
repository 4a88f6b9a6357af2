import { StreamStatus } from '../../../src/wire/generated/persistent-streams.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { appendOnce, becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { STREAM_SERVICE, StreamClient, streamProperties } from '../../support/stream-client.js'
import { call, createContext, type Feature, withEvents } from './feature.js'

const CONTEXT = 'streamed'
const PROPERTIES = streamProperties({
  segments: 2,
  streamName: 'Projection',
  filter: 'aggregateIdentifier != "skipped"',
  sequencingPolicy: { policyName: 'FullConcurrencyPolicy', parameter: [] }
})
/** The last acknowledged token. */
const POSITION = 9

export const persistentStreams: Feature = {
  name: 'a persistent stream with segments, a filter and progress',
  since: '0.3.0',
  async write(server) {
    await createContext(server, CONTEXT)
    await withEvents(server, CONTEXT, client => appendOnce(client, 'read', 0, POSITION + 1))
    await withStream(server, async stream => {
      await becomes('all events arrive', () => stream.outcome ?? stream.tokens.length, POSITION + 1)
      stream.acknowledgeAll()
      const isStored = async () => {
        const { segments } = (await listStreams(server))[0]!
        return stream.events.every(({ segment, token }) => segments[segment]!.position >= token)
      }
      await becomes('the progress is stored', isStored, true)
    })
    await becomes(
      'the client has disconnected',
      async () => (await listStreams(server))[0]!.segments.map(({ clientId }) => clientId),
      ['', '']
    )
    await withEvents(server, CONTEXT, async client => {
      await appendOnce(client, 'skipped', 0, 2)
      await appendOnce(client, 'unread', 0, 3)
    })
  },
  async check(server) {
    const list = async () =>
      (await listStreams(server)).map(({ streamName, filter, sequencingPolicy, segments }) => ({
        streamName,
        filter,
        sequencingPolicy,
        segments: segments.length,
        position: Math.max(...segments.map(({ position }) => position))
      }))
    const { streamName, filter, sequencingPolicy, segments } = PROPERTIES
    await becomes('the stream', list, [
      { streamName, filter, sequencingPolicy, segments, position: POSITION }
    ])
  },
  resume: server =>
    withStream(server, stream =>
      becomes(
        'the stream resumes after its stored position',
        () => stream.outcome ?? stream.tokens,
        [12, 13, 14]
      )
    )
}

async function listStreams(server: ServerProcess): Promise<StreamStatus[]> {
  const responses = await call(server, CONTEXT, `${STREAM_SERVICE}/ListStreams`)
  return responses.map(bytes => decodeMessage(StreamStatus, bytes))
}

async function withStream(server: ServerProcess, use: (stream: StreamClient) => Promise<void>) {
  const client = new BytesClient(server.address, CONTEXT)
  const duplex = client.duplex(`${STREAM_SERVICE}/OpenStream`)
  const stream = StreamClient.over({ duplex: () => duplex })
  await use(stream.open('projection', PROPERTIES)).finally(() => {
    duplex.end()
    client.close()
  })
}
