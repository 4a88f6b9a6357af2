import { type AccessAdministration, EMPTY_ACCESS_STATE } from '../../../src/access/index.js'
import { CHANGE_ERRORS, JoinClusterBody, NodeCheck, NodeRoleBody, Type } from '../../../src/api/index.js'
import {
  ADMIN_CONTEXT,
  type Administration,
  checkRole,
  DEFAULT_INTERNAL_PORT,
  type NodeAndRole
} from '../../../src/cluster/index.js'
import { formatAddress, stripIpv6Brackets } from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRoute, ServerError } from '../../../src/wire/index.js'
import {
  ACCEPTED,
  acceptedResponse,
  affectedNote,
  MEMBERSHIP_CHANGE_ERRORS,
  NodeParameter,
  SUCCEEDED,
  succeededResponse
} from './changes.js'

const COMMON = { group: 'Cluster', adminContext: true }
const INIT = {
  ...COMMON,
  method: 'POST',
  operation: 'INIT_CLUSTER',
  audit: true,
  details: 'Creates `_admin` and the first context. Repeating the request has no effect.',
  responses: ACCEPTED,
  errors: ['AXONIQ-1900', 'AXONIQ-2306', 'AXONIQ-2308', ...CHANGE_ERRORS]
} as const
const FirstContext = Type.String({ description: 'Name of the first context', default: 'default' })

/** Returns the routes that bootstrap a cluster, add and remove nodes, and export its configuration. */
export function clusterRoutes(administration: Administration, access?: AccessAdministration): HttpRoute[] {
  return [
    defineRoute({
      ...INIT,
      path: '/v1/context/init',
      summary: 'Bootstrap a cluster on this node',
      query: Type.Object({ context: FirstContext }),
      async handle({ query }) {
        await administration.initialise([query.context])
        return acceptedResponse('Accepted')
      }
    }),
    defineRoute({
      ...INIT,
      path: '/v2/cluster/init',
      summary: 'Bootstrap a cluster on this node, optionally with a DCB context',
      query: Type.Object({
        initialContext: Type.Optional(Type.String({ description: 'Takes precedence over `context`' })),
        context: FirstContext,
        dcb: Type.Boolean({ description: 'Create it as a DCB context', default: false })
      }),
      async handle({ query }) {
        const contexts = [query.initialContext || query.context]
        await administration.initialise(contexts, query.dcb ? contexts : [])
        // Scripts retry until they see this exact text.
        return acceptedResponse('Accepted init cluster request')
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/v1/cluster',
      operation: 'ADD_NODE_TO_CLUSTER',
      audit: ({ body: { internalHostName, internalGrpcPort, context, noContexts, role } }) => ({
        host: internalHostName,
        port: internalGrpcPort,
        context,
        noContexts,
        role
      }),
      summary: 'Make this node join a cluster',
      details: 'Send this request to the new node. By default, it joins all contexts.',
      body: JoinClusterBody,
      responses: ACCEPTED,
      errors: [
        'AXONIQ-1302',
        'AXONIQ-1500',
        'AXONIQ-1900',
        'AXONIQ-2306',
        'AXONIQ-2307',
        'AXONIQ-2311',
        'AXONIQ-2500',
        'AXONIQ-2501',
        'AXONIQ-2510',
        ...CHANGE_ERRORS
      ],
      async handle({
        body: {
          internalHostName,
          internalGrpcPort: port = DEFAULT_INTERNAL_PORT,
          context = '',
          noContexts,
          role
        },
        signal
      }) {
        const host = stripIpv6Brackets(internalHostName)
        const names = [...new Set(context.split(',').map(name => name.trim()))].filter(name => name !== '')
        if (noContexts && names.length > 0)
          throw new BadRequest("'context' and 'noContexts' are mutually exclusive")
        const contexts = noContexts || names.length > 0 ? names : 'all'
        if (role !== undefined && checkRole(role) !== 'PRIMARY' && contexts !== 'all')
          throw new BadRequest(
            `The role ${role} applies to all contexts. To give it in only some, join without contexts and a role, then use "myelin add-node-to-context"`
          )
        await administration.join({ first: { host, port }, contexts, ...(role && { role }) }, signal)
        return acceptedResponse(
          `Node ${administration.node} has joined the cluster of ${formatAddress(host, port)}`
        )
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'PUT',
      path: '/internal/cluster/:node/role',
      operation: 'ADD_NODE_TO_CLUSTER',
      audit: ({ body: { role, futureOnly } }) => ({ role, futureOnly }),
      summary: 'Give a node one role in all replication groups',
      details:
        'A PRIMARY also joins `_admin`. A node with any other role leaves `_admin`, and joins every replication group that is created later.',
      params: Type.Object({ node: NodeParameter }),
      body: NodeRoleBody,
      responses: ACCEPTED,
      errors: MEMBERSHIP_CHANGE_ERRORS,
      async handle({ params: { node }, body: { role, futureOnly } }) {
        await administration.setNodeRole({ node, role }, { futureOnly })
        return acceptedResponse(
          `Node ${node} now has the role ${role}${futureOnly ? ', but its existing contexts are unchanged' : ' in all contexts'}`
        )
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/cluster/:node/check',
      operation: 'REMOVE_NODE_FROM_CLUSTER',
      audit: false,
      summary: 'Check whether the data of a node can be replaced',
      params: Type.Object({ node: NodeParameter }),
      responses: {
        200: { description: 'The node can be replaced if there are no obstacles', schema: NodeCheck }
      },
      errors: ['AXONIQ-1100', 'AXONIQ-1301'],
      handle: async ({ params: { node } }) => ({ json: { obstacles: await administration.checkNode(node) } })
    }),
    defineRoute({
      ...COMMON,
      method: 'DELETE',
      path: '/v1/cluster/:node',
      operation: 'REMOVE_NODE_FROM_CLUSTER',
      audit: true,
      summary: 'Remove a node from all replication groups and from the cluster',
      params: Type.Object({ node: NodeParameter }),
      responses: SUCCEEDED,
      errors: ['AXONIQ-1301', 'AXONIQ-2310', ...CHANGE_ERRORS],
      async handle({ params: { node } }) {
        const joined = administration.groups().filter(({ roles }) => roles.some(one => one.node === node))
        await administration.removeNode(node)
        return succeededResponse(
          `Node ${node} removed${affectedNote(joined.flatMap(({ contexts }) => contexts))}`
        )
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/v1/cluster/download-template',
      operation: 'DOWNLOAD_TEMPLATE',
      summary: 'Export the configuration as a cluster template',
      responses: {
        200: {
          description: 'The file `cluster-template.yml`',
          type: 'application/yaml',
          example: 'axoniq:\n  axonserver:\n    cluster-template:\n      first: node-1:8224\n'
        }
      },
      errors: ['AXONIQ-1100'],
      handle: async () => ({
        type: 'application/yaml; charset=utf-8',
        headers: { 'Content-Disposition': 'attachment; filename="cluster-template.yml"' },
        body: await renderClusterTemplate(administration, access?.state)
      })
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/v1/cluster/upload-license',
      operation: 'UPLOAD_LICENSE',
      audit: true,
      summary: 'Accept and ignore a license',
      details:
        'This server needs no license, but setup scripts for Axon Server upload one as the form field `licenseFile`.',
      responses: { 200: { description: 'The license was ignored' } },
      handle: () => ({})
    })
  ]
}

/** Renders the cluster as `cluster-template.yml`, without tokens or passwords. The result does not depend on leaders or join order. */
export async function renderClusterTemplate(
  administration: Administration,
  { applications, users } = EMPTY_ACCESS_STATE
): Promise<string> {
  // A node outside `_admin` knows only its own contexts. Its template would lack the type and properties of the others.
  if (administration.isInitialised && !administration.isAdminNode)
    throw new ServerError(
      'AXONIQ-1100',
      `${administration.node} is not a member of ${ADMIN_CONTEXT}: request the template from a node that is`
    )
  const contexts = new Map(administration.contexts().map(context => [context.context, context]))
  const admins = contexts.get(ADMIN_CONTEXT)
  const firstName =
    byNode(admins?.roles ?? []).find(({ role }) => role === 'PRIMARY')?.node ?? administration.node
  const first = administration.nodes().find(({ name }) => name === firstName)
  const template = {
    first: first === undefined ? undefined : formatAddress(first.internalHostName, first.grpcInternalPort),
    replicationGroups: administration.groups().map(group => ({
      name: group.name,
      roles: byNode(group.roles).map(({ node, role }) => ({ node, role })),
      contexts: group.contexts.map(name => ({
        name,
        metaData: contexts.get(name)?.metaData ?? {},
        dcbContext: contexts.get(name)?.dcbContext
      }))
    })),
    ...(applications.length > 0 && {
      applications: applications.map(({ name, description, grants, metaData }) => ({
        name,
        description,
        roles: grants,
        metaData
      }))
    }),
    ...(users.length > 0 && { users: users.map(({ name, grants }) => ({ userName: name, roles: grants })) })
  }
  // Loaded lazily to keep startup fast. In the bundle, a lazily loaded library has only a default export.
  const { default: yaml } = await import('yaml')
  return yaml.stringify({ axoniq: { axonserver: { 'cluster-template': template } } })
}

function byNode(roles: readonly NodeAndRole[]): NodeAndRole[] {
  return roles.toSorted((a, b) => (a.node < b.node ? -1 : 1))
}
