export {
  AccessGate,
  activeAccessGate,
  type Credentials,
  credentialOf,
  type Identity,
  isPlugin,
  type Principal,
  pluginId,
  type RevocableCall
} from './access/access-gate.js'
export { type AuditDetails, isAuditedMethod, isAuditedRoute } from './access/audit.js'
export { ALL_RIGHTS, anonymousRights, CallRights, NO_RIGHTS } from './access/call-rights.js'
export { ENCODED_CALLER_BYTES_MAX, encodeCaller, forwardedRights } from './access/forwarded-caller.js'
export { isReadOnly, OPERATIONS, type Operation, readsContent } from './access/operation.js'
export { HIDDEN_QUOTE, mayReadQuote, QuotingError, quoteFilter } from './access/quotes.js'
export { isRole, ROLES, type Role } from './access/role.js'
export { admit, clientOf, identityOf, overloadError, ownerOf, unauthenticatedOwner } from './admission.js'
export { type Codec, decodeMessage, encodeMessage } from './codec.js'
export {
  type CommandLookup,
  CommandReceipts,
  type CommandStatus,
  MARK_BAGGAGE_KEY,
  MARK_SEPARATOR,
  markAsBaggage,
  markInBaggage,
  markOf,
  RECEIPT_OWNERS,
  receiptOwnerOf
} from './command-receipts.js'
export { ConnectionLimit, ConnectionShares } from './connection-limit.js'
export { ERROR_CODES, type ErrorCode, isErrorCode } from './error-codes.js'
export { type EventContent, readEventContent, readPayload, readTagText } from './event-content.js'
export {
  type AggregateKey,
  ClassicTag,
  canIdentifyAggregate,
  DcbTag,
  encodeAggregateFields,
  encodeKeyValuePair,
  isValidAggregateType,
  PayloadTag,
  readAggregateKey,
  readPayloadType,
  TaggedTag,
  taggedAggregateKeys,
  toClassicEvent,
  toDcbEvent
} from './event-translation.js'
export { fileDescriptorLimit, maxConnectionsForPort, maxOpenContexts } from './file-descriptors.js'
export { GrpcStatus } from './grpc-status.js'
export { BrowserPages, type LoginLink } from './http/browser-pages.js'
export { checkScope } from './http/context-scope.js'
export { defineRoute, type RouteRequest } from './http/define-route.js'
export { type Html, html } from './http/html.js'
export {
  BadRequest,
  HttpEndpoint,
  type HttpRequest,
  type HttpResponse,
  type HttpRoute,
  HttpRoutes,
  type RouteInput
} from './http/http-routes.js'
export { clusterWideResponse, missingNodeHeaders, SILENT_NODES_HEADER } from './http/missing-nodes.js'
export { formerPathOf, formerRoutes } from './http/moved-routes.js'
export type {
  BodyDescription,
  ContentDescription,
  JsonSchema,
  ParameterDescription,
  RouteDescription
} from './http/route-description.js'
export { findSchemaViolation } from './http/schema-validation.js'
export { InputCharge } from './input-charge.js'
export { type Envelope, READ, ROUTED, WRITTEN } from './intercept/envelopes.js'
export {
  andThen,
  type InterceptedCall,
  type MaybePromise
} from './intercept/intercepted-call.js'
export { InterceptedStream } from './intercept/intercepted-stream.js'
export { Interception, InterceptionToken } from './intercept/interception.js'
export {
  type Hooks,
  type InterceptedEvent,
  type InterceptedMessage,
  Interceptor,
  type RequestScope
} from './intercept/interceptor.js'
export { checkHooks, type NamedHooks } from './intercept/interceptor-chain.js'
export { InterceptorStats } from './intercept/interceptor-stats.js'
export { MalformedMessageError } from './malformed-message-error.js'
export { createPortCheck } from './port-check.js'
export { createHttpAgent } from './proxy/http-agent.js'
export { proxyFor } from './proxy/proxy-variables.js'
export { requestDecoder } from './request-decoder.js'
export { scanEnvelope } from './scan/envelope-scan.js'
export {
  EventScanner,
  type ScannedEvent,
  scanEvent,
  scanEventPayloadType
} from './scan/event-scan.js'
export {
  FieldReader,
  peekEnvelopeField,
  peekField,
  readEmbeddedMessage,
  readRepeated,
  readStringField
} from './scan/field-reader.js'
export { copyRange, FieldWriter } from './scan/field-writer.js'
export { LastFields } from './scan/last-fields.js'
export { MapEntries } from './scan/map-entries.js'
export { MessageOutline } from './scan/message-outline.js'
export { type MetaDataText, VALUE_TAGS } from './scan/meta-data-scan.js'
export {
  type ScannedCommand,
  type ScannedQuery,
  scanCommand,
  scanQueryRequest,
  scanRequestMetaData
} from './scan/request-scan.js'
export {
  isRejection,
  type SubscriptionQueryResponseKind,
  scanResponse,
  scanSubscriptionQueryResponse
} from './scan/response-scan.js'
export {
  encodeInt64Fields,
  eventWithToken,
  replaceFields,
  withEmbeddedMessage,
  withInt64,
  withMetaDataText,
  withProcessingInstructions,
  withSnapshotFlag,
  withTimestamp,
  wrapMessage,
  wrappedSize
} from './scan/splice.js'
export {
  encodeTypedList,
  encodeTypedMap,
  readTypedList,
  readTypedMap,
  type TypedValue,
  typedMapLookup
} from './scan/typed-values.js'
export {
  ENTRIES_MAX,
  type MessageSchema,
  messageSchema,
  shallowSchema,
  validateMessage,
  validateMessageWithLists
} from './scan/validation.js'
export { varintSize, writeBigVarint, writeVarint } from './scan/varint.js'
export { ServerError, unknownOutcomeError } from './server-error.js'
export { TcpListener } from './tcp-listener.js'
export {
  findTlsEnablingProperty,
  type LocalTls,
  type PortTls,
  resolvePortTls,
  Tls,
  type TlsPort
} from './tls.js'
