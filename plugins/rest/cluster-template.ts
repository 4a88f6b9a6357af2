import { ADMIN_CONTEXT, type Administration } from '../../src/cluster/index.js'
import { formatAddress } from '../../src/kernel/index.js'

/** Describes the cluster as `cluster-template.yml`, from which new nodes can form a cluster with the same contexts. */
export async function clusterTemplate(administration: Administration): Promise<string> {
  const contexts = new Map(administration.contexts().map(context => [context.context, context]))
  const admins = contexts.get(ADMIN_CONTEXT)
  const firstName = admins?.leader ?? admins?.roles[0]?.node ?? administration.node
  const first = administration.nodes().find(({ name }) => name === firstName)
  const template = {
    first: first === undefined ? undefined : formatAddress(first.internalHostName, first.grpcInternalPort),
    replicationGroups: administration.groups().map(group => ({
      name: group.name,
      roles: group.roles.map(({ node, role }) => ({ node, role })),
      contexts: group.contexts.map(name => ({
        name,
        metaData: contexts.get(name)?.metaData ?? {},
        dcbContext: contexts.get(name)?.dcbContext
      }))
    }))
  }
  // Loaded only here, so that the start does not need the library. In the bundle, a library that is loaded late has only a default export.
  const { default: yaml } = await import('yaml')
  return yaml.stringify({ axoniq: { axonserver: { 'cluster-template': template } } })
}
