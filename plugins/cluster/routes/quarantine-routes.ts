import type { QuarantineKeeper } from '../../../src/cluster/index.js'
import { BadRequest, type HttpRoutes } from '../../../src/wire/index.js'

const TEXT = { type: 'string' }
const INTEGER = { type: 'integer' }
const BOOLEAN = { type: 'boolean' }
const EXAMPLE_ID = 'orders.member-4'
const ID = {
  name: 'id',
  in: 'path',
  description: 'The id of the entry',
  required: true,
  schema: TEXT,
  example: EXAMPLE_ID
} as const

/** The routes of `myelin quarantine`. Each node has its own quarantine. */
export function quarantineRoutes(quarantine: QuarantineKeeper): HttpRoutes {
  return {
    routes: [
      {
        method: 'GET',
        path: '/v1/quarantine',
        operation: 'REMOVE_NODE_FROM_CLUSTER',
        description: {
          group: 'Cluster',
          summary: 'List the event files that this node keeps in quarantine',
          answers: {
            200: {
              description: 'The entries, by id. `keptBecause` says what an automatic purge is waiting for.',
              schema: {
                type: 'array',
                items: {
                  type: 'object',
                  properties: {
                    id: TEXT,
                    context: TEXT,
                    reason: TEXT,
                    directory: TEXT,
                    atMs: INTEGER,
                    bytes: INTEGER,
                    firstToken: INTEGER,
                    lastToken: INTEGER,
                    keptBecause: TEXT
                  }
                }
              },
              example: [
                {
                  id: EXAMPLE_ID,
                  context: 'orders',
                  reason: 'removed',
                  directory: `/data/_quarantine/${EXAMPLE_ID}`,
                  atMs: 1766486400000,
                  bytes: 52000,
                  firstToken: 0,
                  lastToken: 41,
                  keptBecause: 'the members have not been asked yet'
                }
              ]
            }
          }
        },
        handle: async () => ({ json: await quarantine.list() })
      },
      {
        method: 'POST',
        path: '/v1/quarantine/:id/restore',
        operation: 'REMOVE_NODE_FROM_CLUSTER',
        description: {
          group: 'Cluster',
          summary: 'Make a quarantine entry the event store of a new context',
          details:
            'Reads all its files. The context begins with them when it is created with this node as a member.',
          parameters: [ID],
          body: {
            description: 'The name of the new context.',
            required: true,
            schema: { type: 'object', properties: { as: TEXT }, required: ['as'] },
            example: { as: 'orders-recovered' }
          },
          answers: {
            200: {
              description:
                '`hasState` is false if only the events could be restored. `adminNode` is where to create the context, if `node` is no member of `_admin`.',
              schema: {
                type: 'object',
                properties: {
                  context: TEXT,
                  dcb: BOOLEAN,
                  events: INTEGER,
                  hasState: BOOLEAN,
                  node: TEXT,
                  adminNode: { type: 'object', properties: { host: TEXT, httpPort: INTEGER } }
                }
              },
              example: { context: 'orders-recovered', dcb: false, events: 42, hasState: true, node: 'node-4' }
            }
          },
          errors: ['AXONIQ-1302', 'AXONIQ-1304', 'AXONIQ-1900', 'AXONIQ-2308', 'AXONIQ-9000']
        },
        handle: async ({ params, json }) => {
          const { as } = json()
          if (typeof as !== 'string') throw new BadRequest('"as" must be the name of the new context')
          return { json: await quarantine.restore(params.id!, as) }
        }
      },
      {
        method: 'DELETE',
        path: '/v1/quarantine/:id',
        operation: 'REMOVE_NODE_FROM_CLUSTER',
        description: {
          group: 'Cluster',
          summary: 'Destroy a quarantine entry',
          details: 'This cannot be undone, and the entry may hold the last copy of some events.',
          parameters: [ID],
          answers: { 200: { description: 'The files are deleted.' } },
          errors: ['AXONIQ-1302', 'AXONIQ-1900']
        },
        handle: async ({ params }) => {
          await quarantine.purge(params.id!)
          return {}
        }
      }
    ]
  }
}
