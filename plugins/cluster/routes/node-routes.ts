import { ADMIN_CONTEXT, type Administration, type NodeInfo } from '../../../src/cluster/index.js'
import { CLUSTER, NODE } from '../../rest/descriptions/cluster.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { visible } from '../../rest/parameters.js'

/** The description of a node for clients and scripts. */
export type NodeDescription = Omit<NodeInfo, 'connected' | 'tags'>

/** The nodes of the cluster. This node has the HTTP port in use, also if the configured one is 0. */
export type NodeList = () => readonly NodeInfo[]

export interface NodeRoutesOptions {
  readonly administration: Administration
  readonly self: () => NodeDescription
  readonly nodes: NodeList
  readonly authentication: boolean
  readonly ssl: boolean
  readonly developmentMode: boolean
  readonly pluginsEnabled: boolean
  readonly product: string
  readonly version: string
}

/** Information about this node and the others. */
export function nodeRoutes(options: NodeRoutesOptions): Routes {
  const { administration, self, nodes } = options
  const storedContexts = () =>
    administration
      .contexts()
      .filter(({ context, roles }) => context !== ADMIN_CONTEXT && isStoredBy(administration.node, roles))
      .map(({ context }) => context)
  return app => {
    app.get('/v1/public', needs('AUTHENTICATED', CLUSTER.nodes), async () => nodes().map(describeNode))

    app.get('/v1/public/me', needs('AUTHENTICATED', NODE.me), async request => {
      return {
        authentication: options.authentication,
        clustered: true,
        ssl: options.ssl,
        adminNode: administration.isAdminNode,
        developmentMode: options.developmentMode,
        storageContextNames: storedContexts().filter(visible(request)),
        contextNames: administration
          .contexts()
          .map(({ context }) => context)
          .filter(visible(request)),
        pluginsEnabled: options.pluginsEnabled,
        ...describe(self())
      }
    })

    app.get('/v1/public/verdict', needs('AUTHENTICATED', CLUSTER.verdict), async request =>
      administration.health(visible(request))
    )

    app.get('/v1/public/version', needs('AUTHENTICATED', NODE.version), async () => ({
      productName: options.product,
      version: options.version
    }))
    app.get('/v1/public/mycontexts', needs('AUTHENTICATED', NODE.contexts), async request =>
      storedContexts().filter(visible(request))
    )
  }
}

export function describeNode(node: NodeInfo): NodeDescription & { readonly connected: boolean } {
  return { ...describe(node), connected: node.connected }
}

function describe({
  name,
  hostName,
  grpcPort,
  httpPort,
  internalHostName,
  grpcInternalPort
}: NodeDescription) {
  return { name, hostName, grpcPort, httpPort, internalHostName, grpcInternalPort }
}

function isStoredBy(
  name: string,
  roles: readonly { readonly node: string; readonly role: string }[]
): boolean {
  return roles.some(({ node, role }) => node === name && role !== 'MESSAGING_ONLY')
}
