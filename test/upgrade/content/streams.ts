import assert from 'node:assert/strict'
import { StreamStatus } from '../../../src/wire/generated/persistent-streams.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { appendOnce, becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { STREAM_SERVICE, StreamClient, streamProperties } from '../../support/stream-client.js'
import { call, createContext, type Feature, myelin, withClient, withEvents } from './feature.js'

const CONTEXT = 'streamed'
const INTERRUPTED = 'interrupted'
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

export const parkedAndPaused: Feature = {
  name: 'a persistent stream with a parked event, and one that is paused',
  since: '0.5.0',
  async write(server) {
    await createContext(server, INTERRUPTED)
    await withEvents(server, INTERRUPTED, client => appendOnce(client, 'mail', 0, 3))
    await consume(server, 'parking', { position: 2, parked: [1] }, 1)
    await consume(server, 'paused', { position: 2, parked: [] })
    await myelin(server, `streams pause paused -c ${INTERRUPTED}`)
    await withEvents(server, INTERRUPTED, client => appendOnce(client, 'mail', 3, 1))
  },
  async check(server) {
    await becomes('the parked event', () => stateOf(server, 'parking'), {
      position: 2,
      parked: [1],
      isPaused: false
    })
    await becomes('the paused stream', () => stateOf(server, 'paused'), {
      position: 2,
      parked: [],
      isPaused: true
    })
  },
  async resume(server) {
    await myelin(server, `streams retry parking -c ${INTERRUPTED}`)
    assert.deepEqual(await consume(server, 'parking', { position: 3, parked: [] }), new Set([1, 3]))
    await myelin(server, `streams resume paused -c ${INTERRUPTED}`)
    assert.deepEqual(await consume(server, 'paused', { position: 3, parked: [] }), new Set([3]))
  }
}

/** Subscribes until the stream has reached the goal, and returns the tokens of the events that were handled. */
function consume(
  server: ServerProcess,
  id: string,
  goal: { position: number; parked: number[] },
  tokenToPark?: number
) {
  return withClient(server, INTERRUPTED, async ({ events }) => {
    const handled = new Set<number>()
    const subscription = events.subscribe(
      id,
      ([event]) => {
        if (event!.position === tokenToPark) throw new Error('This event is meant to be parked')
        handled.add(event!.position)
      },
      { batchSize: 1, parkWhen: () => true }
    )
    await Promise.race([
      subscription,
      becomes(`the stream ${id}`, () => stateOf(server, id), { ...goal, isPaused: false })
    ])
    return handled
  })
}

async function stateOf(server: ServerProcess, id: string) {
  const streams = await listStreams(server, INTERRUPTED)
  const { segments, parked, progress } = streams.find(({ streamId }) => streamId === id)!
  return {
    position: segments[0]!.position,
    parked: parked.map(({ token }) => token),
    isPaused: progress!.isPaused
  }
}

async function listStreams(server: ServerProcess, context = CONTEXT): Promise<StreamStatus[]> {
  const responses = await call(server, context, `${STREAM_SERVICE}/ListStreams`)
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
