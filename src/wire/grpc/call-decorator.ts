import type { Reservation } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { CallMetadata, ServerCall } from './service-api.js'

/** Base class for call decorators, which intercept a service's responses before they reach the caller. */
export abstract class CallDecorator<Call extends ServerCall> implements ServerCall {
  readonly path: string
  readonly metadata: CallMetadata
  readonly rights: CallRights
  readonly peer: string
  readonly memory: Reservation

  constructor(
    protected readonly call: Call,
    readonly context = call.context
  ) {
    this.path = call.path
    this.metadata = call.metadata
    this.rights = call.rights
    this.peer = call.peer
    this.memory = call.memory
  }

  get cancelled(): boolean {
    return this.call.cancelled
  }

  abstract fail(error: unknown): void
}
