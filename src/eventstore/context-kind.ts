import { GrpcStatus, ServerError } from '../wire/index.js'
import type { ContextDefinition } from './event-store-options.js'

/** Refuses a DCB call on a classic context. A newcomer with Axon Framework 5 meets this first, so it names the way out. */
export function requireDcb({ name, dcb }: ContextDefinition): void {
  if (dcb === true) return
  throw wrongKind(
    `Context ${name} stores events by aggregate, but this call needs a DCB context, as Axon Framework 5 does. Create one with "myelin register-context -c NAME --dcb" and connect to it, or start a new server with axoniq.axonserver.standalone-dcb=true`
  )
}

/** Refuses a call about aggregates on a DCB context. */
export function requireClassic({ name, dcb }: ContextDefinition): void {
  if (dcb !== true) return
  throw wrongKind(
    `Context ${name} is a DCB context, but this call needs one that stores events by aggregate, as Axon Framework 4 does. Create one with "myelin register-context -c NAME" and connect to it`
  )
}

/** With this status, clients try again slowly. */
function wrongKind(message: string): ServerError {
  return new ServerError('AXONIQ-2311', message, { status: GrpcStatus.FAILED_PRECONDITION })
}
