import type { Administration, GroupInfo } from '../../src/cluster/index.js'
import {
  CreateReplicationGroupRequest,
  DeleteReplicationGroupRequest,
  GetReplicationGroupRequest,
  JoinReplicationGroup,
  LeaveReplicationGroup,
  NodeOverview,
  ReplicationGroupOverview
} from '../../src/wire/generated/admin.js'
import {
  type AuditTable,
  type GrpcService,
  listStreamMethod,
  unaryMethod,
  withAudit
} from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Operation } from '../../src/wire/index.js'
import { clusterChangeMethod, clusterMethodOptions, roleName, toGroupOverview } from './admin-protocol.js'
import { getGroupOrThrow } from './lookups.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService'

const AUDIT: AuditTable = {
  CreateReplicationGroup(request) {
    const { name, members } = decodeMessage(CreateReplicationGroupRequest, request)
    return {
      replicationGroup: name,
      members: members.map(({ nodeName, role }) => ({ node: nodeName, role: roleName(role) }))
    }
  },
  DeleteReplicationGroup(request) {
    const { name, preserveEventStore } = decodeMessage(DeleteReplicationGroupRequest, request)
    return { replicationGroup: name, preserveEventStore }
  },
  AddNodeToReplicationGroup(request) {
    const { replicationGroupName, nodeName, role } = decodeMessage(JoinReplicationGroup, request)
    return { replicationGroup: replicationGroupName, node: nodeName, role: roleName(role) }
  },
  RemoveNodeFromReplicationGroup(request) {
    const { replicationGroupName, nodeName, preserveEventStore } = decodeMessage(
      LeaveReplicationGroup,
      request
    )
    return { replicationGroup: replicationGroupName, node: nodeName, preserveEventStore }
  }
}

/** Implements `io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService`. A change completes as soon as it is accepted. */
export function groupAdminService(administration: Administration): GrpcService {
  const change = (method: string, operation: Operation, run: (request: Buffer) => Promise<void>) =>
    clusterChangeMethod(`${SERVICE}/${method}`, operation, run)
  const list = (method: string, operation: Operation, messages: () => Buffer[]) =>
    listStreamMethod(`${SERVICE}/${method}`, async () => messages(), clusterMethodOptions(operation))
  const groupMessage = (group: GroupInfo) =>
    encodeMessage(ReplicationGroupOverview, toGroupOverview(administration, group))
  return {
    methods: withAudit(AUDIT, [
      change('CreateReplicationGroup', 'CREATE_REPLICATION_GROUP', request => {
        const { name, members } = decodeMessage(CreateReplicationGroupRequest, request)
        const roles = members.map(({ nodeName, role }) => ({ node: nodeName, role: roleName(role) }))
        return administration.createGroup(name, roles)
      }),
      change('DeleteReplicationGroup', 'DELETE_REPLICATION_GROUP', request => {
        const { name, preserveEventStore } = decodeMessage(DeleteReplicationGroupRequest, request)
        return administration.deleteGroup(name, { preserveEventStore })
      }),
      change('AddNodeToReplicationGroup', 'ADD_NODE_TO_REPLICATION_GROUP', request => {
        const { replicationGroupName, nodeName, role } = decodeMessage(JoinReplicationGroup, request)
        return administration.setMember(replicationGroupName, { node: nodeName, role: roleName(role) })
      }),
      change('RemoveNodeFromReplicationGroup', 'DELETE_NODE_FROM_REPLICATION_GROUP', request => {
        const leaving = decodeMessage(LeaveReplicationGroup, request)
        return administration.removeMember(leaving.replicationGroupName, leaving.nodeName, leaving)
      }),
      list('GetNodes', 'LIST_NODES', () => nodeMessages(administration)),
      list('GetReplicationGroups', 'LIST_REPLICATION_GROUPS', () =>
        administration.groups().map(groupMessage)
      ),
      unaryMethod(
        `${SERVICE}/GetReplicationGroup`,
        request => {
          const { name } = decodeMessage(GetReplicationGroupRequest, request)
          return groupMessage(getGroupOrThrow(administration, name))
        },
        clusterMethodOptions('LIST_REPLICATION_GROUPS')
      )
    ])
  }
}

function nodeMessages(administration: Administration): Buffer[] {
  const groups = administration.groups()
  return administration.nodes().map(({ name, hostName, grpcPort, httpPort, tags }) =>
    encodeMessage(NodeOverview, {
      hostName,
      grpcPort,
      httpPort,
      nodeName: name,
      replicationGroups: groups
        .filter(({ roles }) => roles.some(({ node }) => node === name))
        .map(group => group.name),
      tags: { ...tags }
    })
  )
}
