import { GrpcStatus } from '../grpc-status.js'
import { type ErrorDescription, UNUSED_CODE_REMEDY } from './error-description.js'

/** Errors about appending, reading, searching and scheduling events. */
export const EVENT_ERRORS = {
  'AXONIQ-2000': {
    name: 'INVALID_SEQUENCE',
    grpcStatus: GrpcStatus.OUT_OF_RANGE,
    httpStatus: 409,
    summary: "The event's sequence number is not the next one for its aggregate.",
    remedy: 'Another command modified the aggregate concurrently. Reload the aggregate and retry the command.'
  },
  'AXONIQ-2001': {
    name: 'PAYLOAD_TOO_LARGE',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The message or transaction exceeds the maximum size.',
    remedy: 'Send smaller messages or transactions, or raise the limit on both the server and the client.'
  },
  'AXONIQ-2002': {
    name: 'TOO_MANY_EVENTS',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The transaction contains too many events, or the query buffers too many rows.',
    remedy: 'Split the transaction, or narrow the query.'
  },
  'AXONIQ-2010': {
    name: 'INVALID_IDEMPOTENCY_KEY',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 422,
    summary: 'The idempotency key is empty or too long, or was used for a request with other content.',
    remedy: 'Use a new key for each request, and the same key only for its retries.'
  },
  'AXONIQ-2011': {
    name: 'RECEIPT_REFUSED',
    grpcStatus: GrpcStatus.RESOURCE_EXHAUSTED,
    httpStatus: 429,
    summary:
      'The context cannot keep a receipt for this request, usually because it or the sender holds too many.',
    remedy: 'Retry when some have expired, or raise the context property receipts.max.'
  },
  'AXONIQ-2020': {
    name: 'HISTORY_REPLACED',
    grpcStatus: GrpcStatus.FAILED_PRECONDITION,
    httpStatus: 409,
    summary: 'The context was purged, recreated or restored, so the position of a reader is no longer valid.',
    remedy: 'Back up what was built from the earlier events, and rebuild it from the start.'
  },
  'AXONIQ-2021': {
    name: 'GENERATION_ENDED',
    grpcStatus: GrpcStatus.FAILED_PRECONDITION,
    httpStatus: 409,
    summary: 'Events that the client has cached may have been erased, transformed, retagged or replaced.',
    remedy: 'Nothing was stored. Drop the cached events of the context, read them again, and decide again.'
  },
  'AXONIQ-2511': {
    name: 'INVALID_QUERY',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'The ad hoc query is not valid.',
    remedy: 'Correct the query at the position given in the error message.'
  },
  'AXONIQ-2610': {
    name: 'SCHEDULED_EVENT_NOT_FOUND',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'No scheduled event has this token. The event may already have been published.',
    remedy: 'Check the token. If the event has been published, no action is needed.'
  },
  'AXONIQ-3000': {
    name: 'EVENT_RATE_EXCEEDED',
    grpcStatus: GrpcStatus.RESOURCE_EXHAUSTED,
    httpStatus: 429,
    summary: 'The event rate exceeds the limit of the context.',
    remedy: UNUSED_CODE_REMEDY
  },
  'AXONIQ-3004': {
    name: 'EVENT_REJECTED_BY_INTERCEPTOR',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'An interceptor plugin rejected an event.',
    remedy: 'See the error message for the reason that the plugin gave.'
  },
  'AXONIQ-3005': {
    name: 'SNAPSHOT_REJECTED_BY_INTERCEPTOR',
    grpcStatus: GrpcStatus.INVALID_ARGUMENT,
    httpStatus: 400,
    summary: 'An interceptor plugin rejected a snapshot.',
    remedy: 'See the error message for the reason that the plugin gave.'
  },
  'AXONIQ-6000': {
    name: 'NO_EVENTSTORE',
    grpcStatus: GrpcStatus.NOT_FOUND,
    httpStatus: 503,
    summary: 'This node has no event store for the context.',
    remedy: 'Connect to a node that stores the context.'
  },
  'AXONIQ-6002': {
    name: 'LIST_AGGREGATE_EVENTS_TIMEOUT',
    grpcStatus: GrpcStatus.ABORTED,
    httpStatus: 500,
    summary: 'The client did not consume the events of the aggregate in time.',
    remedy: 'Find out why the client stopped reading, or raise axoniq.axonserver.event.aggregate.timeout.'
  },
  'AXONIQ-8000': {
    name: 'CRYPTO_UNEXPECTED_ERROR',
    grpcStatus: GrpcStatus.INTERNAL,
    httpStatus: 500,
    summary: 'A payload could not be encrypted or decrypted.',
    remedy: 'Check the client. Only client libraries raise this error.'
  },
  'AXONIQ-8001': {
    name: 'CRYPTO_KEY_ERROR',
    grpcStatus: GrpcStatus.INTERNAL,
    httpStatus: 500,
    summary: 'The encryption key for a payload is not usable.',
    remedy: 'Check the client. Only client libraries raise this error.'
  },
  'AXONIQ-8002': {
    name: 'CRYPTO_DECRYPTION_ERROR',
    grpcStatus: GrpcStatus.INTERNAL,
    httpStatus: 500,
    summary: 'A payload could not be decrypted.',
    remedy: 'Check the client. Only client libraries raise this error.'
  }
} as const satisfies Record<string, ErrorDescription>
