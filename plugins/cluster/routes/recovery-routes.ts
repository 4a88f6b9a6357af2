import { ContextName, EpochMs, NodeName, Type } from '../../../src/api/index.js'
import type { QuorumRecovery } from '../../../src/cluster/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

const COMMON = { operation: 'REMOVE_NODE_FROM_CLUSTER' } as const
const ERRORS = ['AXONIQ-1302', 'AXONIQ-2108', 'AXONIQ-2311'] as const

const ClusterId = Type.String({
  description: 'Cluster ID',
  examples: ['3f6c1c0e-5a43-4f0b-9d57-0c2f6f1f8a11']
})
const LostNodes = Type.Array(NodeName, { description: 'The lost nodes', examples: [['node-2', 'node-3']] })
const Scope = Type.Object({
  context: Type.Optional(Type.String({ description: 'Recover only this context, not the cluster' })),
  replicationGroup: Type.Optional(Type.String({ description: 'Recover only the contexts of this group' }))
})
const Replicas = Type.Array(
  Type.Object({
    context: ContextName,
    lastToken: Type.Int64({ examples: [41] }),
    newestEventMs: Type.Optional(EpochMs),
    undecidedEntries: Type.Integer({ description: 'Log entries that may or may not have been committed' })
  })
)

/** Returns the routes for quorum-loss recovery, behind `myelin continue-alone` and `myelin recoveries`. */
export function recoveryRoutes(quorumRecovery: QuorumRecovery): HttpRoute[] {
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/recoveries/preview',
      audit: false,
      summary: 'Preview what a quorum-loss recovery on this node would keep and lose',
      query: Scope,
      responses: {
        200: {
          description: "This node's replicas, the nodes that would be removed, and what may be lost",
          schema: Type.Object({
            node: NodeName,
            cluster: ClusterId,
            without: LostNodes,
            copies: Replicas,
            warnings: Type.Array(Type.String())
          })
        }
      },
      errors: ERRORS,
      handle: async ({ query }) => ({ json: await quorumRecovery.preview(query) })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/internal/recoveries',
      audit: ({ body: { node, cluster, context, replicationGroup } }) => ({
        node,
        cluster,
        context,
        replicationGroup
      }),
      summary: "Recover from a permanent loss of quorum, using this node's replicas",
      details:
        'Events that exist only on other nodes will be lost. The request is rejected if a quorum still exists.',
      body: Type.Object(
        { node: NodeName, cluster: ClusterId, ...Scope.properties },
        {
          description: 'The `node` and `cluster` values from the preview, with the same scope as the preview',
          examples: [{ node: 'node-1', cluster: ClusterId.examples[0] }]
        }
      ),
      responses: { 200: { description: 'The surviving replicas', schema: Replicas } },
      errors: [...ERRORS, 'AXONIQ-2100', 'AXONIQ-2107', 'AXONIQ-10003'],
      async handle({ body: { node, cluster, context, replicationGroup }, rights, from }) {
        const by = `${rights.identity.name} at ${from}`
        return { json: await quorumRecovery.recover({ context, replicationGroup, node, cluster, by }) }
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/recoveries',
      audit: false,
      summary: 'List past quorum-loss recoveries',
      responses: {
        200: {
          description: 'Oldest first. `lostCluster` is absent if only contexts were recovered.',
          schema: Type.Array(
            Type.Object({
              atMs: EpochMs,
              by: Type.String({ examples: ['admin at 10.0.0.7'] }),
              node: NodeName,
              without: LostNodes,
              lostCluster: Type.Optional(ClusterId),
              contexts: Type.Array(Type.Object({ name: ContextName, lastToken: Type.Int64() }))
            })
          )
        }
      },
      handle: () => ({ json: quorumRecovery.records })
    })
  ]
}
