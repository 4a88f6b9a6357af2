import { QuarantineId, QuarantineRestoreResult, QuarantineStatus, Type } from '../../../src/api/index.js'
import type { QuarantineManager } from '../../../src/cluster/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

const COMMON = { operation: 'REMOVE_NODE_FROM_CLUSTER' } as const

/** Returns the routes behind `myelin quarantine`. Each node has its own quarantine. */
export function quarantineRoutes(quarantine: QuarantineManager): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/quarantine',
      summary: 'List the event files in quarantine on this node',
      responses: { 200: { description: 'The entries, sorted by ID', schema: Type.Array(QuarantineStatus) } },
      handle: async () => ({ json: await quarantine.list() })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/internal/quarantine/:id/restore',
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
      summary: 'Permanently delete a quarantine entry',
      details: 'This cannot be undone, and the entry may hold the last copy of some events.',
      params: Type.Object({ id: QuarantineId }),
      responses: { 200: { description: 'The files were deleted' } },
      errors: ['AXONIQ-1302', 'AXONIQ-1900'],
      async handle({ params }) {
        await quarantine.purge(params.id)
        return {}
      }
    })
  ]
}
