/** `myelin/plugin`: everything that a third-party plugin may import. */

export { type AuthenticationRequest, Authenticator } from './access/authenticator.js'
export {
  type LoginCallback,
  LoginProvider,
  type LoginRedirect,
  type LoginRequest,
  type LoginResult
} from './access/login-provider.js'
export {
  ContextConfig,
  ContextInfo,
  definePlugin,
  type PerContext,
  type PluginActivation,
  PluginActivations,
  PluginState,
  PluginStates
} from './activation/per-context.js'
export { ContextHeader } from './api/common.js'
export type { Infer } from './api/infer.js'
export * as Type from './api/type.js'
export type { CliCommand } from './cli/cli-command.js'
export type { BatchHandler } from './client/api.js'
export {
  ClosedError,
  ConflictError,
  ConnectionError,
  HandlerError,
  MyelinError,
  OutcomeUnknownError,
  Rejection,
  type Rpc,
  rpcs,
  UnavailableError
} from './client/index.js'
export type { Message, NewEvent, ReceivedMessage, Reply, Schema, StoredEvent } from './client/types.js'
export type { Reservation } from './kernel/admission/reservation.js'
export { type CallerOwner as TaskOwner, PluginScheduler as Scheduler } from './kernel/async/scheduler.js'
export { Clock, type Timer } from './kernel/clock.js'
export type { PropertyType } from './kernel/config/property.js'
export { type Binding, contribute, provide } from './kernel/di/binding.js'
export { all, type Dependency, lazy, optional, type Resolved } from './kernel/di/dependency.js'
export { type ExtensionPoint, extensionPoint, type Token, token } from './kernel/di/token.js'
export { Fatal } from './kernel/fatal.js'
export { type Health, HealthCheck, type HealthStatus, healthOf, type Problem } from './kernel/health.js'
export { parseTime, sleep, TIMED_OUT, TimeSlice, withTimeout, yieldToEventLoop } from './kernel/index.js'
export { KernelInfo, type KernelPhase, type PluginInfo } from './kernel/kernel-info.js'
export { Logger, type LogMethod } from './kernel/logger.js'
export { counter, gauge, type Measurement, MetricsSource } from './kernel/measurements.js'
export type {
  CheckContext,
  FindingDeclaration,
  Findings,
  OwnedProperties,
  Plugin,
  PropertyDeclaration
} from './kernel/plugin.js'
export { PluginSettings as Settings } from './kernel/settings.js'
export { type Caller, Client, Clients, type PluginClientOptions } from './local-client/clients.js'
export { FileSystem, type OpenFile } from './storage/file-system.js'
export {
  type KeyRange,
  type KeyValueBatch,
  KeyValueStore,
  type KeyValueStoreInfo
} from './storage/key-value-store.js'
export { type ObjectEntry, ObjectStore } from './storage/object-store.js'
export { FileNotFoundError } from './storage/storage-errors.js'
export {
  AccessGate,
  type Credentials,
  type Identity,
  type Principal,
  type RevocableCall
} from './wire/access/access-gate.js'
export type { AuditDetails } from './wire/access/audit.js'
export type { CallRights } from './wire/access/call-rights.js'
export type { Operation } from './wire/access/operation.js'
export { isRole, ROLES, type Role } from './wire/access/role.js'
export type { ErrorCode } from './wire/error-codes.js'
export {
  type CallMetadata,
  type GrpcMethod,
  GrpcService,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  type UnaryCall,
  type UnaryMethod
} from './wire/grpc/service-api.js'
export { defineRoute, type RouteDefinition, type RouteRequest } from './wire/http/define-route.js'
export {
  BadRequest,
  type HttpRequest,
  type HttpResponse,
  type HttpRoute,
  HttpRoutes,
  type RouteInput
} from './wire/http/http-routes.js'
export type {
  BodyDescription,
  ContentDescription,
  JsonSchema,
  ParameterDescription,
  RouteDescription
} from './wire/http/route-description.js'
export {
  type EventKind,
  type Hooks,
  type InterceptedCommand,
  type InterceptedEvent,
  type InterceptedEventHead,
  type InterceptedMessage,
  type InterceptedQuery,
  type InterceptedResponse,
  type InterceptedResponseHead,
  Interceptor,
  type Payload,
  type ReadonlyMessage,
  type RequestScope
} from './wire/intercept/interceptor.js'
export * as Protobuf from './wire/protobuf.js'
export { proxyFor } from './wire/proxy/proxy-variables.js'
export type { ScannedCommand, ScannedQuery } from './wire/scan/request-scan.js'
export { ServerError } from './wire/server-error.js'
export { type PortTls, Tls, type TlsPort } from './wire/tls.js'
