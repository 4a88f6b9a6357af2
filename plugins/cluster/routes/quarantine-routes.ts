import {
  type QuarantineExportBatch,
  QuarantineId,
  QuarantinePurgeResult,
  QuarantineRestoreResult,
  QuarantineStatus,
  Type
} from '../../../src/api/index.js'
import type { QuarantineExport, QuarantineManager } from '../../../src/cluster/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

const COMMON = { operation: 'REMOVE_NODE_FROM_CLUSTER' } as const

/** Returns the routes behind `myelin quarantine`. Each node has its own quarantine. */
export function quarantineRoutes(quarantine: QuarantineManager): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/quarantine',
      audit: false,
      summary: 'List the event files in quarantine on this node',
      details:
        'Compares each entry with the members of its context, and waits up to five seconds for the result.',
      query: Type.Object({ id: Type.Optional(QuarantineId) }),
      responses: { 200: { description: 'The entries, sorted by ID', schema: Type.Array(QuarantineStatus) } },
      handle: async ({ query }) => ({ json: await quarantine.listCompared(query.id) })
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/quarantine/:id/events',
      audit: false,
      summary: 'Read the events of a quarantine entry that no member is known to have',
      details: "The caller must also be allowed to read the events and tags of the entry's context.",
      params: Type.Object({ id: QuarantineId }),
      responses: {
        200: { description: 'The server-sent events `header`, any number of `events`, and `end`' }
      },
      errors: ['AXONIQ-1302', 'AXONIQ-1900'],
      async handle({ params, rights }) {
        const found = await quarantine.export(params.id, context => {
          for (const operation of ['LIST_EVENTS', 'GET_TAGS'] as const)
            rights.forOperation(operation).check(context)
        })
        return { type: 'text/event-stream', body: serverSentEvents(found) }
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/internal/quarantine/:id/restore',
      audit: ({ body }) => ({ as: body.as }),
      summary: 'Restore a quarantine entry as the event store of a new context',
      details:
        "Reads all of the entry's files. To use the restored events, create the context afterwards with this node as a member.",
      params: Type.Object({ id: QuarantineId }),
      body: Type.Object(
        { as: Type.String() },
        { description: 'The name of the new context', examples: [{ as: 'orders-recovered' }] }
      ),
      responses: { 200: { description: 'What was restored', schema: QuarantineRestoreResult } },
      errors: ['AXONIQ-1302', 'AXONIQ-1304', 'AXONIQ-1900', 'AXONIQ-2308', 'AXONIQ-9000'],
      handle: async ({ params, body }) => ({ json: await quarantine.restore(params.id, body.as) })
    }),
    defineRoute({
      ...COMMON,
      method: 'DELETE',
      path: '/internal/quarantine/:id',
      audit: true,
      summary: 'Permanently delete a quarantine entry',
      details:
        'This cannot be undone. It is refused unless the members have every event, or `lossMax` covers those that they may lack.',
      params: Type.Object({ id: QuarantineId }),
      query: Type.Object({
        lossMax: Type.Optional(
          Type.Int64({
            description: `How many events may be lost. Only ${Number.MAX_SAFE_INTEGER} covers an unfinished comparison.`,
            minimum: 0
          })
        )
      }),
      responses: { 200: { description: 'What was deleted', schema: QuarantinePurgeResult } },
      errors: ['AXONIQ-1302', 'AXONIQ-1900', 'AXONIQ-2311'],
      handle: async ({ params, query }) => ({
        json: await quarantine.purge(params.id, query.lossMax ?? 'nothing')
      })
    })
  ]
}

async function* serverSentEvents({ batches, ...header }: QuarantineExport): AsyncGenerator<string> {
  const format = (name: string, data: unknown) => `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`
  yield format('header', header)
  // An empty batch keeps the connection alive.
  for await (const events of batches) {
    const batch: QuarantineExportBatch = events.map(({ token, bytes }) => [token, bytes.toString('base64')])
    yield format('events', batch)
  }
  yield format('end', {})
}
