import type { Administration, GroupInfo } from '../../src/cluster/index.js'
import { type ReplicationGroupOverview, Role } from '../../src/wire/generated/admin.js'
import { type GrpcMethod, listStreamMethod } from '../../src/wire/grpc/index.js'
import { type Operation, ServerError } from '../../src/wire/index.js'

/** Defines a gRPC method that changes the cluster. The response is an empty stream, which completes once the change is accepted. */
export function clusterChangeMethod(
  path: string,
  operation: Operation,
  run: (request: Buffer) => Promise<void>
): GrpcMethod {
  const handle = async (request: Buffer) => {
    await run(request)
    return []
  }
  return listStreamMethod(path, handle, clusterMethodOptions(operation))
}

/** Returns the options for a cluster-wide method. Such a method ignores the connection's context, which may not even exist yet. */
export function clusterMethodOptions(operation: Operation) {
  return { anyContext: true, operation } as const
}

/** Role names, by their protobuf enum value. */
const ROLES: ReadonlyMap<Role, string> = new Map([
  [Role.ROLE_PRIMARY, 'PRIMARY'],
  [Role.ROLE_ACTIVE_BACKUP, 'ACTIVE_BACKUP'],
  [Role.ROLE_PASSIVE_BACKUP, 'PASSIVE_BACKUP'],
  [Role.ROLE_MESSAGING_ONLY, 'MESSAGING_ONLY'],
  [Role.ROLE_SECONDARY, 'SECONDARY']
])

/** Returns the name of a protobuf role. Throws AXONIQ-2510 if the value is unknown. */
export function roleName(role: Role): string {
  const name = ROLES.get(role)
  if (name === undefined) throw new ServerError('AXONIQ-2510', `Unknown role number ${role}`)
  return name
}

/** Converts a replication group to its protobuf message. Members are listed with their internal addresses. */
export function toGroupOverview(administration: Administration, group: GroupInfo): ReplicationGroupOverview {
  const nodes = new Map(administration.nodes().map(node => [node.name, node]))
  return {
    name: group.name,
    members: group.roles.map(({ node, role }) => ({
      nodeName: node,
      host: nodes.get(node)?.internalHostName ?? '',
      port: nodes.get(node)?.grpcInternalPort ?? 0,
      role: [...ROLES].find(([, name]) => name === role)?.[0] ?? Role.UNRECOGNIZED,
      pendingDelete: false
    })),
    pendingSince: group.pendingSince,
    changePending: group.changePending,
    contexts: [...group.contexts]
  }
}
