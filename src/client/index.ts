/** The client without a transport. The server may import this file, because it does not load grpc-js. */
export { type Rpc, rpcs } from '../wire/generated/rpcs.js'
export type * from './api.js'
export { isTransient } from './calls/retry.js'
export type * from './channel.js'
export { createClient } from './client.js'
export {
  ClosedError,
  ConflictError,
  ConnectionError,
  HandlerError,
  MyelinError,
  OutcomeUnknownError,
  Rejection,
  UnavailableError
} from './errors.js'
export type { Party } from './events/blame.js'
export type { RetryOptions } from './events/retry-policy.js'
export { withCorrelationId } from './middleware/causation.js'
export { Erased, Shredded } from './model/erasure-events.js'
export {
  type DefinedEvent,
  defineEvent,
  type EventDefinition,
  type EventOptions
} from './model/event.js'
export { type Given, given, type When, type WhenRunning } from './model/given.js'
export type { StandardSchema } from './model/schema.js'
export {
  type DefinedState,
  defineState,
  type State,
  type StateDefinition,
  type StateOptions,
  type States
} from './model/state.js'
export {
  type Action,
  type Actions,
  type CommandOptions,
  cancelDeadline,
  command,
  type DeadlineOptions,
  deadline
} from './processes/actions.js'
export {
  defineProcess,
  type EffectOptions,
  type Process,
  type ProcessOptions,
  type StepContext
} from './processes/definition.js'
export * from './projections/definition.js'
export { type PostgresOptions, postgres } from './projections/postgres.js'
export { sqlite } from './projections/sqlite.js'
export type { ProjectionStore } from './projections/store.js'
export type * from './types.js'
