import { GrpcStatus } from '../grpc-status.js'
import { type ErrorDescription, UNUSED_CODE_REMEDY } from './error-description.js'

/** Errors about access control, limits, instructions and plugins. */
export const GENERAL_ERRORS = {
  'AXONIQ-0001': {
    name: 'OTHER',
    grpcStatus: GrpcStatus.CANCELLED,
    httpStatus: 500,
    summary: 'An error occurred for which there is no more specific code.',
    remedy: 'See the error message. If the cause is unclear, check the server log at the time of the error.'
  },
  'AXONIQ-1000': {
    name: 'AUTHENTICATION_TOKEN_MISSING',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'Access control is enabled, but the request has no token.',
    remedy: 'Configure the client with a token.'
  },
  'AXONIQ-1001': {
    name: 'AUTHENTICATION_INVALID_TOKEN',
    grpcStatus: GrpcStatus.PERMISSION_DENIED,
    httpStatus: 403,
    summary: 'The token is invalid or does not grant this operation in this context.',
    remedy: 'Check that the token is correct and that its application has the required role in this context.'
  },
  'AXONIQ-1002': {
    name: 'UNSUPPORTED_INSTRUCTION',
    grpcStatus: GrpcStatus.UNKNOWN,
    httpStatus: 400,
    summary: 'The receiver does not support this type of instruction.',
    remedy: 'Upgrade the client or the server, whichever is older, or avoid this instruction.'
  },
  'AXONIQ-1003': {
    name: 'INSTRUCTION_EXECUTION_ERROR',
    grpcStatus: GrpcStatus.INTERNAL,
    httpStatus: 500,
    summary: 'A client reported that it failed to execute an instruction.',
    remedy: "Check that client's log."
  },
  'AXONIQ-1004': {
    name: 'INSTRUCTION_RESULT_TIMEOUT',
    grpcStatus: GrpcStatus.INTERNAL,
    httpStatus: 500,
    summary: 'A client did not report the result of an instruction in time.',
    remedy: 'Check that the client is responsive, then retry the instruction.'
  },
  'AXONIQ-1900': {
    name: 'TOO_MANY_REQUESTS',
    grpcStatus: GrpcStatus.RESOURCE_EXHAUSTED,
    httpStatus: 429,
    summary:
      'A limit has been reached, such as a share of memory, the size of a queue, or the storage quota of a context.',
    remedy:
      'The message names the limit, and its property if it is configurable. Retry later, reduce the amount of concurrent work, or raise the limit. At a storage quota, retrying helps only once the quota has been raised or data has been deleted. `myelin status` names the affected context. See [Shared resources](limits.md#shared-resources) and [Isolate tenants](../how-to/isolate-tenants.md).'
  },
  'AXONIQ-2700': {
    name: 'PLUGIN_NOT_FOUND',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'No plugin with this name and version exists.',
    remedy:
      'List the plugins of each node and context with `myelin plugins`. [Install the plugin](../how-to/install-a-plugin.md), or send the request to a node that has it.'
  },
  'AXONIQ-2701': {
    name: 'INVALID_PLUGIN_CONFIGURATION',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary:
      'The configuration of a plugin is invalid, too few nodes can run the plugin with it, or the change would lower a protection and was not forced.',
    remedy:
      'Nothing was changed. Correct the properties or secrets that the message names ([Activate a plugin](../how-to/activate-a-plugin.md)).'
  },
  'AXONIQ-6100': {
    name: 'EXCEPTION_IN_INTERCEPTOR',
    grpcStatus: GrpcStatus.UNKNOWN,
    httpStatus: 500,
    summary:
      'A hook of an interceptor threw an error, or missed its deadline (`myelin.interceptor.timeout`).',
    remedy:
      'Nothing was stored or routed, unless the hook was one for responses. See `myelin status` for the cause, then fix the plugin or its configuration.'
  },
  'AXONIQ-6101': {
    name: 'POST_COMMIT_HOOK_EXCEPTION',
    grpcStatus: GrpcStatus.UNKNOWN,
    httpStatus: 500,
    summary: 'The events were stored, but a post-commit hook of a plugin failed.',
    remedy:
      'Do not repeat the append. See `myelin status` for the cause, then fix the plugin or its configuration.'
  },
  'AXONIQ-9301': {
    name: 'PLUGINS_DISABLED',
    grpcStatus: GrpcStatus.CANCELLED,
    httpStatus: 500,
    summary: 'Plugins are disabled on this server.',
    remedy: 'Set `axoniq.axonserver.plugins-enabled=true`, or send the request to another node.'
  },
  'AXONIQ-11000': {
    name: 'INSTRUCTION_TIMEOUT',
    grpcStatus: GrpcStatus.DEADLINE_EXCEEDED,
    httpStatus: 504,
    summary: 'A client did not respond to an instruction in time.',
    remedy: 'Check that the client is responsive, then retry the instruction.'
  },
  'AXONIQ-11001': {
    name: 'INSTRUCTION_ACK_ONLY',
    grpcStatus: GrpcStatus.UNKNOWN,
    httpStatus: 202,
    summary: 'The client acknowledged an instruction but cannot report its result.',
    remedy: UNUSED_CODE_REMEDY
  }
} as const satisfies Record<string, ErrorDescription>
