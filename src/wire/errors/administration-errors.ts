import { GrpcStatus } from '../grpc-status.js'
import { type ErrorDescription, UNUSED_CODE_REMEDY } from './error-description.js'

/** Errors about nodes, contexts, replication groups, applications and users. */
export const ADMINISTRATION_ERRORS = {
  'AXONIQ-1100': {
    name: 'NODE_IS_REPLICA',
    grpcStatus: GrpcStatus.UNAVAILABLE,
    httpStatus: 503,
    summary:
      'The operation must run on the leader of the replication group, and this node is not the leader.',
    remedy:
      'Retry the request once a leader has been elected. If the error message names another node, send the request there.'
  },
  'AXONIQ-1300': {
    name: 'NO_SUCH_APPLICATION',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'No application with this name exists.',
    remedy: 'Check the name against the list of registered applications.'
  },
  'AXONIQ-1301': {
    name: 'NO_SUCH_NODE',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'The cluster has no node with this name.',
    remedy: 'Check the name against the list of nodes.'
  },
  'AXONIQ-1302': {
    name: 'CONTEXT_NOT_FOUND',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'No context with this name exists.',
    remedy: "Create the context, or correct the context name in the client's configuration."
  },
  'AXONIQ-1304': {
    name: 'CONTEXT_EXISTS',
    grpcStatus: GrpcStatus.ALREADY_EXISTS,
    httpStatus: 400,
    summary: 'A context with this name already exists.',
    remedy: 'Choose a different name.'
  },
  'AXONIQ-1305': {
    name: 'REPLICATION_GROUP_EXISTS',
    grpcStatus: GrpcStatus.ALREADY_EXISTS,
    httpStatus: 400,
    summary: 'A replication group with this name already exists.',
    remedy: 'Choose a different name.'
  },
  'AXONIQ-1400': {
    name: 'NO_AXONSERVER_FOR_CONTEXT',
    grpcStatus: GrpcStatus.UNAVAILABLE,
    httpStatus: 503,
    summary:
      'No node is available for the context, the node stopped serving the context while a stream was open, or it discarded unread responses after an erasure.',
    remedy:
      'Start a node that has a client-serving role in the context, or initialize the cluster if it is new. If a stream was interrupted, reopen it.'
  },
  'AXONIQ-1500': {
    name: 'AXONSERVER_NODE_NOT_CONNECTED',
    grpcStatus: GrpcStatus.UNAVAILABLE,
    httpStatus: 503,
    summary: 'A node that the operation requires is not connected.',
    remedy: 'Start that node, or restore network connectivity between the nodes.'
  },
  'AXONIQ-1700': {
    name: 'LICENSE_ERROR',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'The license does not cover the operation.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-2101': {
    name: 'NOT_RUNNING_IN_CLUSTER',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 400,
    summary: 'The operation requires a cluster, and this node does not belong to one.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-2107': {
    name: 'REPLICATION_GROUP_UPDATE_IN_PROGRESS',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 400,
    summary: 'Another change to this replication group is in progress.',
    remedy: 'Retry after that change has completed.'
  },
  'AXONIQ-2108': {
    name: 'REPLICATION_GROUP_NOT_FOUND',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'No replication group with this name exists.',
    remedy: 'Check the name against the list of replication groups.'
  },
  'AXONIQ-2301': {
    name: 'CLUSTER_NOT_ALLOWED',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'Clustering is not allowed on this server.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-2302': {
    name: 'REPLICATION_GROUP_CREATION_NOT_ALLOWED',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'Creating replication groups is not allowed on this server.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-2303': {
    name: 'NOT_SUPPORTED_IN_DEVELOPMENT',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'The operation is not available in development mode.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-2304': {
    name: 'CANNOT_DELETE_INTERNAL_CONTEXT',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'Contexts whose names start with an underscore are internal to the server.',
    remedy: 'Do not modify or delete this context.'
  },
  'AXONIQ-2305': {
    name: 'MAX_CLUSTER_SIZE_REACHED',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'The cluster has reached its maximum number of nodes.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-2306': {
    name: 'ALREADY_MEMBER_OF_CLUSTER',
    grpcStatus: GrpcStatus.ALREADY_EXISTS,
    httpStatus: 406,
    summary: 'The node already belongs to a cluster or replication group.',
    remedy:
      'No action is needed if the node is already in the intended cluster or group. To join a different cluster, restart the node with new, empty data directories. Do not delete the old directories.'
  },
  'AXONIQ-2307': {
    name: 'NOT_A_MEMBER',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'The node is not a member of this cluster or replication group.',
    remedy: 'Register the node, or correct the node name.'
  },
  'AXONIQ-2308': {
    name: 'INVALID_CONTEXT_NAME',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The name is not a valid context or replication group name.',
    remedy: 'Use a name that starts with a letter and contains only letters, digits, hyphens and underscores.'
  },
  'AXONIQ-2309': {
    name: 'SELECT_NODES_FOR_CONTEXT',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The request does not specify any nodes for the context.',
    remedy: 'Specify at least one node.'
  },
  'AXONIQ-2310': {
    name: 'CANNOT_REMOVE_LAST_NODE',
    grpcStatus: GrpcStatus.FAILED_PRECONDITION,
    httpStatus: 406,
    summary: "A replication group's last primary node cannot be removed.",
    remedy: 'Add another primary node first. Deleting the group instead would delete all of its events.'
  },
  'AXONIQ-2311': {
    name: 'INVALID_PROPERTY_VALUE',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The value is not valid for the property.',
    remedy: 'Correct the value as described in the error message.'
  },
  'AXONIQ-2500': {
    name: 'SAME_NODE_NAME',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The joining node has the same name or internal address as another node.',
    remedy: 'Give each node a unique name and internal address.'
  },
  'AXONIQ-2501': {
    name: 'UNKNOWN_HOST',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The host name cannot be resolved.',
    remedy: 'Correct the host name or its DNS record.'
  },
  'AXONIQ-2502': {
    name: 'CANNOT_JOIN',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The node cannot join the cluster.',
    remedy: 'See the error message and the logs of both nodes for the cause.'
  },
  'AXONIQ-2510': {
    name: 'UNKNOWN_ROLE',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'No role with this name exists.',
    remedy: 'Check the name against the list of roles.'
  }
} as const satisfies Record<string, ErrorDescription>
