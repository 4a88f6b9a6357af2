import { EMPTY_ACCESS_STATE } from '../../../src/access/index.js'
import { ADMIN_CONTEXT, type Administration, type NodeAndRole } from '../../../src/cluster/index.js'
import { formatAddress } from '../../../src/kernel/index.js'
import { ServerError } from '../../../src/wire/index.js'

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
