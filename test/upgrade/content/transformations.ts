import {
  Event,
  Transformation,
  TransformationId,
  TransformationState,
  TransformRequest
} from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage, readEmbeddedMessage } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { TransformationClient } from '../../support/transformation-client.js'
import { createContext, type Feature, withEvents } from './feature.js'

const { ACTIVE, APPLIED, CANCELLED } = TransformationState
const CONTEXT = 'transformed'
const EVENTS = 8
/** Large enough that the events fill several segments. */
const ORIGINAL = 'original'.repeat(200)
const TEXTS = ['compacted', ORIGINAL, 'applied', ORIGINAL, ORIGINAL, ORIGINAL, ORIGINAL, '']

export const transformations: Feature = {
  name: 'compacted, applied, cancelled and pending transformations',
  since: '0.3.0',
  async write(server) {
    await createContext(server, CONTEXT)
    await withEvents(server, CONTEXT, async client => {
      for (let n = 0; n < EVENTS; n++) await client.appendEncoded([event('jane', n, 1000, ORIGINAL)])
    })
    await withClient(server, async client => {
      await apply(client, await start(client, 'compacted', 0), 0)
      await client.call('Compact')
      await server.waitFor(/no longer hold the old content/, 60_000)

      const id = await start(client, 'applied', 2)
      const request = { $case: 'deleteEvent', value: { token: 7 } } as const
      await client.call('TransformEvents', [
        encodeMessage(TransformRequest, { transformationId: { id }, sequence: 1, request })
      ])
      await apply(client, id, 1)

      const cancelled = encodeMessage(TransformationId, { id: await start(client, 'cancelled', 3) })
      await client.call('CancelTransformation', [cancelled])
      await start(client, 'pending', 4)
    })
  },
  check: server =>
    withClient(server, async client => {
      const states = async () =>
        (await client.call('Transformations'))
          .map(bytes => decodeMessage(Transformation, bytes))
          .map(({ description, state }) => [description, state])
      await becomes('the transformations', states, [
        ['pending', ACTIVE],
        ['cancelled', CANCELLED],
        ['applied', APPLIED],
        ['compacted', APPLIED]
      ])
      await becomes('the transformed events', () => payloads(client), TEXTS)
    }),
  resume: server =>
    withClient(server, async client => {
      await apply(client, (await client.newest())!.transformationId!.id, 0)
      await becomes('the pending change is applied', () => payloads(client), TEXTS.with(4, 'pending'))
    })
}

/** Starts a transformation that replaces the payload of one event with the transformation's description. Returns its id. */
async function start(client: TransformationClient, description: string, token: number): Promise<string> {
  const id = await client.start(description)
  await client.replace(id, [{ sequence: 0, token, event: event('jane', token, 1000, description) }])
  return id
}

async function apply(client: TransformationClient, id: string, lastSequence: number): Promise<void> {
  await client.apply(id, lastSequence)
  await becomes('the transformation is applied', async () => (await client.newest())!.state, APPLIED)
}

async function payloads(client: TransformationClient): Promise<string[]> {
  const texts: string[] = []
  await client.read(EVENTS, message => {
    const { payload } = decodeMessage(Event, readEmbeddedMessage(message, 2)!)
    texts.push(String(payload?.data ?? ''))
  })
  return texts
}

function withClient(server: ServerProcess, use: (client: TransformationClient) => Promise<void>) {
  const client = new TransformationClient(server.address, CONTEXT)
  return use(client).finally(() => client.close())
}
