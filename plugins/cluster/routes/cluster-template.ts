import { EMPTY_ACCESS_STATE } from '../../../src/access/index.js'
import { ADMIN_CONTEXT, type Administration, type NodeAndRole } from '../../../src/cluster/index.js'
import { formatAddress } from '../../../src/kernel/index.js'
import { ServerError } from '../../../src/wire/index.js'

/** Describes the cluster as `cluster-template.yml`, without tokens and passwords. The text depends neither on leaders nor on who joined first. */
export async function clusterTemplate(
  administration: Administration,
  { applications, users } = EMPTY_ACCESS_STATE
): Promise<string> {
  // Such a node lists only its own contexts, so the others would lose their kind and their properties.
  if (administration.isInitialised && !administration.isAdminNode)
    throw new ServerError(
      'AXONIQ-1100',
      `${administration.node} is no node of ${ADMIN_CONTEXT}: ask one of those for the template`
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
  // Loaded only here, so that the start does not need the library. In the bundle, a library that is loaded late has only a default export.
  const { default: yaml } = await import('yaml')
  return yaml.stringify({ axoniq: { axonserver: { 'cluster-template': template } } })
}

function byNode(roles: readonly NodeAndRole[]): NodeAndRole[] {
  return roles.toSorted((a, b) => (a.node < b.node ? -1 : 1))
}
