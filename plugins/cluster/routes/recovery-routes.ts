import type { QuorumRecovery } from '../../../src/cluster/index.js'
import type { HttpRoutes } from '../../../src/wire/index.js'

const TEXT = { type: 'string' }
const INTEGER = { type: 'integer' }
const listOf = (items: object) => ({ type: 'array', items })
const objectOf = (properties: object) => ({ type: 'object', properties })

const COPIES = listOf(
  objectOf({ context: TEXT, lastToken: INTEGER, newestEventMs: INTEGER, undecidedEntries: INTEGER })
)
const COPY = { context: 'default', lastToken: 41, newestEventMs: 1766486400000, undecidedEntries: 0 }
const SURVIVOR = { node: 'node-1', cluster: '3f6c1c0e-5a43-4f0b-9d57-0c2f6f1f8a11' }
const WITHOUT = ['node-2', 'node-3']
const REFUSALS = ['AXONIQ-1302', 'AXONIQ-2108', 'AXONIQ-2311'] as const
const ROUTE = { path: '/v1/recoveries', operation: 'REMOVE_NODE_FROM_CLUSTER' } as const

/** The routes of `myelin continue-alone` and `myelin recoveries`. */
export function recoveryRoutes(quorumRecovery: QuorumRecovery): HttpRoutes {
  return {
    routes: [
      {
        ...ROUTE,
        method: 'GET',
        path: '/v1/recoveries/preview',
        description: {
          group: 'Cluster',
          summary: 'Show what would be kept and lost if this node continued alone',
          parameters: [
            {
              name: 'context',
              in: 'query',
              description: 'Only this context, instead of the cluster',
              schema: TEXT
            },
            {
              name: 'replicationGroup',
              in: 'query',
              description: 'Only the contexts of this group',
              schema: TEXT
            }
          ],
          answers: {
            200: {
              description:
                'The copies of this node, the nodes that would be dropped, and what may be missing.',
              schema: objectOf({
                node: TEXT,
                cluster: TEXT,
                without: listOf(TEXT),
                copies: COPIES,
                warnings: listOf(TEXT)
              }),
              example: { ...SURVIVOR, without: WITHOUT, copies: [COPY], warnings: [] }
            }
          },
          errors: REFUSALS
        },
        handle: async ({ query }) => ({
          json: await quorumRecovery.preview({
            context: query.get('context') ?? undefined,
            replicationGroup: query.get('replicationGroup') ?? undefined
          })
        })
      },
      {
        ...ROUTE,
        method: 'POST',
        description: {
          group: 'Cluster',
          summary: 'Continue with the copies of this node, because a majority is lost for good',
          details: 'Events that only the other nodes have are lost. Refused while there is a majority.',
          body: {
            description:
              '`node` and `cluster` of the preview, and the same `context` or `replicationGroup`, if any.',
            required: true,
            schema: {
              ...objectOf({ node: TEXT, cluster: TEXT, context: TEXT, replicationGroup: TEXT }),
              required: ['node', 'cluster']
            },
            example: SURVIVOR
          },
          answers: { 200: { description: 'The copies that go on.', schema: COPIES, example: [COPY] } },
          errors: [...REFUSALS, 'AXONIQ-2100', 'AXONIQ-2107', 'AXONIQ-10003']
        },
        handle: async ({ json, rights, from }) => {
          const { node, cluster, context, replicationGroup } = json() as Record<string, string | null>
          const scope = { context: context ?? undefined, replicationGroup: replicationGroup ?? undefined }
          const by = `${rights.identity.name} at ${from}`
          return { json: await quorumRecovery.recover({ ...scope, node: node!, cluster: cluster!, by }) }
        }
      },
      {
        ...ROUTE,
        method: 'GET',
        description: {
          group: 'Cluster',
          summary: 'List when a node has continued alone',
          answers: {
            200: {
              description: 'The oldest first. `lostCluster` is absent if only contexts were concerned.',
              schema: listOf(
                objectOf({
                  atMs: INTEGER,
                  by: TEXT,
                  node: TEXT,
                  without: listOf(TEXT),
                  lostCluster: TEXT,
                  contexts: listOf(objectOf({ name: TEXT, lastToken: INTEGER }))
                })
              ),
              example: [
                {
                  atMs: 1766486400000,
                  by: 'admin at 10.0.0.7',
                  node: 'node-1',
                  without: WITHOUT,
                  contexts: [{ name: 'default', lastToken: 41 }]
                }
              ]
            }
          }
        },
        handle: () => ({ json: quorumRecovery.records })
      }
    ]
  }
}
