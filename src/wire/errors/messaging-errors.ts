import { GrpcStatus } from '../grpc-status.js'
import { type ErrorDescription, UNUSED_CODE_REMEDY } from './error-description.js'

/** Errors about commands, queries and event processors. */
export const MESSAGING_ERRORS = {
  'AXONIQ-2800': {
    name: 'EVENT_PROCESSOR_NOT_FOUND',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'No connected client is running this event processor.',
    remedy: 'Start the application, or correct the name of the event processor.'
  },
  'AXONIQ-2801': {
    name: 'EVENT_PROCESSOR_MOVE_UNKNOWN_TARGET',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'The target client of the segment move is not connected or is not running the event processor.',
    remedy: 'Choose a connected client that is running the event processor.'
  },
  'AXONIQ-2802': {
    name: 'EVENT_PROCESSOR_MOVE_NO_AVAILABLE_THREADS',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 404,
    summary: 'The target client of the segment move has no available thread.',
    remedy: 'Release another segment on that client, or choose a different client.'
  },
  'AXONIQ-4000': {
    name: 'NO_HANDLER_FOR_COMMAND',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 500,
    summary: 'No connected client has a handler for this command.',
    remedy: 'Start an application that handles the command in this context.'
  },
  'AXONIQ-4001': {
    name: 'CONNECTION_TO_HANDLER_LOST',
    grpcStatus: GrpcStatus.CANCELLED,
    httpStatus: 500,
    summary:
      'The handler disconnected before it responded. The message may have been processed, and a subscription query may have missed updates.',
    remedy: 'Check whether a command took effect before you retry it. Send a query again.'
  },
  'AXONIQ-4002': {
    name: 'COMMAND_TIMEOUT',
    grpcStatus: GrpcStatus.CANCELLED,
    httpStatus: 504,
    summary: "The command handler did not respond within the server's timeout.",
    remedy: 'Find out why the handler is slow or blocked.'
  },
  'AXONIQ-4003': {
    name: 'COMMAND_DISPATCH_ERROR',
    grpcStatus: GrpcStatus.CANCELLED,
    httpStatus: 500,
    summary: 'The command could not be dispatched to a handler.',
    remedy: 'Retry the command. If it fails again, check the server log.'
  },
  'AXONIQ-4004': {
    name: 'COMMAND_REJECTED_BY_INTERCEPTOR',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'An interceptor plugin rejected the command.',
    remedy: 'See the error message for the reason that the plugin gave.'
  },
  'AXONIQ-4005': {
    name: 'COMMAND_DUPLICATED',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary:
      'A command with the same message identifier is still awaiting its response, or another attempt of an idempotent command has been applied.',
    remedy: 'Give every command a unique identifier. Do not retry one that has been applied.'
  },
  'AXONIQ-5000': {
    name: 'NO_HANDLER_FOR_QUERY',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 400,
    summary: 'No connected client has a handler for this query.',
    remedy: 'Start an application that handles the query in this context.'
  },
  'AXONIQ-5002': {
    name: 'QUERY_DISPATCH_ERROR',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 400,
    summary: 'The query could not be dispatched to a handler.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-5004': {
    name: 'QUERY_REJECTED_BY_INTERCEPTOR',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'An interceptor plugin rejected the query.',
    remedy: 'See the error message for the reason that the plugin gave.'
  },
  'AXONIQ-5005': {
    name: 'SUBSCRIPTION_QUERY_REJECTED_BY_INTERCEPTOR',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'An interceptor plugin rejected the subscription query.',
    remedy: 'See the error message for the reason that the plugin gave.'
  },
  'AXONIQ-5006': {
    name: 'QUERY_TIMEOUT',
    grpcStatus: GrpcStatus.CANCELLED,
    httpStatus: 504,
    summary: 'The query, or the wait for a projection, did not complete within its timeout.',
    remedy: 'Increase the timeout, or find out why the handler is slow or blocked.'
  },
  'AXONIQ-5007': {
    name: 'QUERY_DUPLICATED',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'A query with the same message identifier is still active.',
    remedy: 'Give every query a unique identifier.'
  },
  'AXONIQ-6001': {
    name: 'CLIENT_DISCONNECTED',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 500,
    summary: 'The target client has disconnected.',
    remedy: 'Retry after the client has reconnected, or choose a different client.'
  }
} as const satisfies Record<string, ErrorDescription>
