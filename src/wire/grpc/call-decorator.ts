import type { Reservation } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { CallMetadata, ServerCall } from './service-api.js'

/** Base class for call decorators, which intercept a service's responses before they reach the caller. */
export abstract class CallDecorator<Call extends ServerCall> implements ServerCall {
  constructor(protected readonly call: Call) {}

  get path(): string {
    return this.call.path
  }

  get metadata(): CallMetadata {
    return this.call.metadata
  }

  get context(): string {
    return this.call.context
  }

  get rights(): CallRights {
    return this.call.rights
  }

  get peer(): string {
    return this.call.peer
  }

  get memory(): Reservation {
    return this.call.memory
  }

  get cancelled(): boolean {
    return this.call.cancelled
  }

  abstract fail(error: unknown): void
}
