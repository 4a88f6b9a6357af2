import { ContextName, EpochMs, LocalNodeJson, NodeJson, NodeName, Type } from '../../../src/api/index.js'
import { ADMIN_CONTEXT, type Administration, type NodeInfo } from '../../../src/cluster/index.js'
import { type ContextStore, type EventStore, snapshotFeature } from '../../../src/eventstore/index.js'
import { type CallRights, defineRoute, type HttpRoute, ServerError } from '../../../src/wire/index.js'
import { NodeParameter } from './changes.js'

type NodeAddresses = Omit<NodeInfo, 'connected' | 'role' | 'tags'>

export interface NodeRoutesOptions {
  readonly administration: Administration
  /** The addresses of this node, with the ports that are actually bound. */
  readonly self: () => NodeAddresses
  /** Runs this node's health checks. */
  readonly refreshHealth: () => Promise<void>
  readonly authentication: boolean
  readonly ssl: boolean
  readonly developmentMode: boolean
  readonly pluginsEnabled: boolean
}

const READ = { method: 'GET', operation: 'AUTHENTICATED' } as const
const LIST_NODES = {
  ...READ,
  group: 'Cluster',
  summary: 'List the nodes',
  responses: { 200: { description: 'Sorted by name', schema: Type.Array(NodeJson) } }
}
const Severity = Type.String({ description: '`works`, `degraded` or `broken`', examples: ['degraded'] })
const RemedyActionJson = Type.Object({
  kind: Type.String({ description: '`run`, `startNode`, `moveJournal`, `moveDirectory` or `addPrimary`' }),
  node: Type.Optional(NodeName),
  args: Type.Optional(Type.Array(Type.String(), { description: 'The arguments of `myelin`, without `-S`' })),
  missingOption: Type.Optional(
    Type.String({ description: 'An option that the operator must add to `args`' })
  ),
  path: Type.Optional(Type.String({ description: 'Absolute, or relative to the event storage' })),
  whileStopped: Type.Optional(Type.Boolean()),
  context: Type.Optional(ContextName),
  otherThan: Type.Optional(NodeName),
  onlyIf: Type.Optional(
    Type.String({ description: '`nodesLost`, `dataLost`, `repairFails`, `noSource` or `chosen`' })
  )
})
const HealthReportJson = Type.Object({
  severity: Severity,
  findings: Type.Array(
    Type.Object({
      kind: Type.String({ examples: ['nodeSilent'] }),
      severity: Severity,
      component: Type.Optional(Type.String({ description: 'The health component that reports the problem' })),
      contexts: Type.Array(ContextName),
      nodes: Type.Array(NodeName),
      subject: Type.Optional(Type.String({ description: 'The stream, event processor or application' })),
      since: EpochMs,
      title: Type.String({ description: 'What is wrong' }),
      meaning: Type.String({ description: 'The cause, and the impact on applications' }),
      quote: Type.Optional(
        Type.String({
          description: "An application's or plugin's error. Only for callers who may read the data"
        })
      ),
      remedy: Type.String({ description: 'What to do' }),
      actions: Type.Array(RemedyActionJson, { description: 'The steps of the remedy, for programs' })
    })
  )
})
/** Dashboards for Axon Server read the license to decide which features to offer. */
const LICENSE = {
  expiryDate: null,
  edition: 'Enterprise Edition',
  licensee: null,
  featureList: ['APP_AUTHENTICATION', 'AUTOMATIC_TRACKING_PROCESSOR_SCALING_BALANCING', 'MULTI_CONTEXT']
}

/** Returns the read-only routes that describe this node, the other nodes, and the health of the cluster. */
export function nodeRoutes(options: NodeRoutesOptions): HttpRoute[] {
  const { administration, self } = options
  const nodes = () =>
    administration
      .nodes()
      .map(node => ({
        ...addresses(node),
        ...(node.name === administration.node && { httpPort: self().httpPort }),
        role: node.role ?? 'PRIMARY',
        connected: node.connected
      }))
      .sort((one, other) => (one.name < other.name ? -1 : 1))
  const contexts = (rights: CallRights) =>
    administration.contexts().filter(({ context }) => rights.may(context))
  const storedContexts = (rights: CallRights) =>
    contexts(rights)
      .filter(({ roles }) =>
        roles.some(({ node, role }) => node === administration.node && role !== 'MESSAGING_ONLY')
      )
      .map(({ context }) => context)
      .filter(context => context !== ADMIN_CONTEXT)
  return [
    defineRoute({ ...LIST_NODES, path: '/v1/public', handle: () => ({ json: nodes() }) }),
    defineRoute({
      ...LIST_NODES,
      path: '/v1/cluster',
      operation: 'LIST_NODES',
      adminContext: true,
      handle: () => ({ json: nodes() })
    }),
    defineRoute({
      ...READ,
      path: '/v1/cluster/:node',
      group: 'Cluster',
      summary: 'Get a node',
      params: Type.Object({ node: NodeParameter }),
      responses: { 200: { description: 'The node', schema: NodeJson } },
      errors: ['AXONIQ-1301'],
      handle({ params }) {
        const json = nodes().find(({ name }) => name === params.node)
        if (json === undefined)
          throw new ServerError('AXONIQ-1301', `Node ${params.node} does not exist in this cluster`)
        return { json }
      }
    }),
    defineRoute({
      ...READ,
      path: '/v1/public/health-report',
      group: 'Cluster',
      summary: 'Get the health report of the cluster',
      responses: { 200: { description: 'The findings, most severe first', schema: HealthReportJson } },
      async handle({ rights }) {
        await options.refreshHealth()
        return { json: administration.health(rights) }
      }
    }),
    defineRoute({
      ...READ,
      path: '/v1/public/me',
      group: 'Node',
      summary: 'Describe this node',
      responses: {
        200: { description: "The node's settings, contexts and addresses", schema: LocalNodeJson }
      },
      handle: ({ rights }) => ({
        json: {
          authentication: options.authentication,
          clustered: true,
          ssl: options.ssl,
          adminNode: administration.isAdminNode,
          developmentMode: options.developmentMode,
          storageContextNames: storedContexts(rights),
          contextNames: contexts(rights).map(({ context }) => context),
          pluginsEnabled: options.pluginsEnabled,
          ...addresses(self())
        }
      })
    }),
    defineRoute({
      ...READ,
      path: '/v1/public/mycontexts',
      group: 'Node',
      summary: 'List the contexts that this node stores',
      responses: { 200: { description: 'The context names', schema: Type.Array(ContextName) } },
      handle: ({ rights }) => ({ json: storedContexts(rights) })
    }),
    defineRoute({
      ...READ,
      path: '/v1/public/license',
      group: 'Node',
      summary: 'List the available features, formatted as a license',
      responses: {
        200: {
          description: 'A license that never expires',
          schema: Type.Object({
            expiryDate: Type.Null(),
            edition: Type.String(),
            licensee: Type.Null(),
            featureList: Type.Array(Type.String())
          }),
          example: LICENSE
        }
      },
      handle: () => ({ json: LICENSE })
    })
  ]
}

function addresses(node: NodeAddresses) {
  const { name, hostName, grpcPort, httpPort, internalHostName, grpcInternalPort } = node
  return { name, hostName, grpcPort, httpPort, internalHostName, grpcInternalPort }
}

/** Returns the routes that report how far this node's replicas have got. */
export function localTokenRoutes(eventStore: Pick<EventStore, 'stores'>): HttpRoute[] {
  const kinds = [
    ['event', 'LOCAL_GET_LAST_EVENT', (store: ContextStore) => store.lastToken()],
    ['snapshot', 'LOCAL_GET_LAST_SNAPSHOT', (store: ContextStore) => store.feature(snapshotFeature).count - 1]
  ] as const
  return kinds.map(([kind, operation, lastToken]) =>
    defineRoute({
      method: 'GET',
      path: `/v1/local/${kind}s`,
      operation,
      anyContext: true,
      group: 'Node',
      summary: `Get the token of the last ${kind} of each context on this node`,
      responses: {
        200: {
          description: `Tokens by context, or -1 if there are no ${kind}s`,
          schema: Type.Dictionary(Type.Int64(), { examples: [{ default: 17 }] })
        }
      },
      handle: ({ rights }) => ({
        json: Object.fromEntries(
          [...eventStore.stores()]
            .filter(({ name }) => rights.may(name))
            .map(store => [store.name, lastToken(store)])
        )
      })
    })
  )
}
