import type { AccessAdministration } from '../../../src/access/index.js'
import type { Administration, JoinRequest } from '../../../src/cluster/index.js'
import { bareHost, formatAddress } from '../../../src/kernel/index.js'
import { ServerError } from '../../../src/wire/index.js'
import { CLUSTER } from '../../rest/descriptions/cluster.js'
import type { Routes } from '../../rest/http-server.js'
import { needs } from '../../rest/needs.js'
import { BadRequest, objectBody, pathParameter, query } from '../../rest/parameters.js'
import { success } from './changes.js'
import { clusterTemplate } from './cluster-template.js'
import { describeNode, type NodeList } from './node-routes.js'

const INTERNAL_PORT = 8224

/** Starting a cluster, joining one, and listing its nodes. */
export function clusterRoutes(
  administration: Administration,
  nodes: NodeList,
  access?: AccessAdministration
): Routes {
  return app => {
    app.post('/v1/context/init', needs('INIT_CLUSTER', CLUSTER.init), async (request, reply) => {
      await administration.initialise([query(request, 'context') || 'default'])
      return reply.code(202).send(success('Accepted'))
    })

    app.post('/v2/cluster/init', needs('INIT_CLUSTER', CLUSTER.initV2), async (request, reply) => {
      const contexts = [query(request, 'initialContext') || query(request, 'context') || 'default']
      await administration.initialise(contexts, query(request, 'dcb') === 'true' ? contexts : [])
      // Scripts repeat the request until they find this text.
      return reply.code(202).send(success('Accepted init cluster request'))
    })

    // Sent to the node that is to join.
    app.post('/v1/cluster', needs('ADD_NODE_TO_CLUSTER', CLUSTER.join), async (request, reply) => {
      const wanted = readJoinRequest(objectBody(request))
      await administration.join(wanted)
      const { host, port } = wanted.first
      return reply
        .code(202)
        .send(success(`Node ${administration.node} has joined the cluster of ${formatAddress(host, port)}`))
    })

    app.get('/v1/cluster', needs('LIST_NODES', CLUSTER.nodes), async () => nodes().map(describeNode))

    app.get('/v1/cluster/:node', needs('AUTHENTICATED', CLUSTER.node), async request => {
      const name = pathParameter(request, 'node')
      const node = nodes().find(node => node.name === name)
      if (node === undefined) throw new ServerError('AXONIQ-1301', `There is no node ${name} in this cluster`)
      return describeNode(node)
    })

    app.delete('/v1/cluster/:node', needs('REMOVE_NODE_FROM_CLUSTER', CLUSTER.removeNode), async request => {
      const name = pathParameter(request, 'node')
      await administration.removeNode(name)
      return success(`Node ${name} removed`)
    })

    app.get(
      '/v1/cluster/download-template',
      needs('DOWNLOAD_TEMPLATE', CLUSTER.template),
      async (_request, reply) =>
        reply
          .type('application/yaml; charset=utf-8')
          .header('Content-Disposition', 'attachment; filename="cluster-template.yml"')
          .send(await clusterTemplate(administration, access?.state))
    )

    // Accepted and ignored, because scripts that set up a cluster of Axon Server upload a license.
    app.post(
      '/v1/cluster/upload-license',
      needs('UPLOAD_LICENSE', CLUSTER.uploadLicense),
      async (_request, reply) => reply.send()
    )
  }
}

interface JoinBody {
  readonly internalHostName: string
  readonly internalGrpcPort?: number | null
  readonly context?: string | null
  readonly noContexts?: boolean | null
}

/** Ignores all other members: clients send a complete description of a node, mostly without values. */
function readJoinRequest(body: JoinBody): JoinRequest {
  const { internalHostName: host, internalGrpcPort, context, noContexts } = body
  const port = internalGrpcPort ?? INTERNAL_PORT
  const contexts = splitNames(context ?? '')
  if (noContexts === true && contexts.length > 0) {
    throw new BadRequest("'context' and 'noContexts' exclude each other")
  }
  return {
    first: { host: bareHost(host), port },
    contexts: noContexts === true ? [] : contexts.length === 0 ? 'all' : contexts
  }
}

function splitNames(text: string): string[] {
  const names = text.split(',').map(name => name.trim())
  return [...new Set(names)].filter(name => name !== '')
}
