import { GrpcStatus, ServerError } from '../../wire/index.js'
import type { ContextState } from './context-state.js'

/** A context that is being converted stays classic while its index of tags lacks more events: every call would have to read them all. */
const UNINDEXED_EVENTS_MAX = 10_000

/**
 * Whether this node treats the context as a DCB context. Nodes may disagree during a conversion. That is safe, because `apply` does not
 * ask: for all members, the classic events end where the first other one is stored.
 */
export function isDcb({ options, parts }: ContextState): boolean {
  if (parts.aggregates.classicEnd !== undefined) return true
  return options.dcb === true && parts.dcb.index.stats.unindexedEvents <= UNINDEXED_EVENTS_MAX
}

/** Refuses a DCB call on a classic context. A newcomer with Axon Framework 5 meets this first, so it names the way out. */
export function requireDcb({ state }: { readonly state: ContextState }): void {
  if (isDcb(state)) return
  const { name, dcb } = state.options
  const message = dcb
    ? `Context ${name} is becoming a DCB context, and this node has ${state.parts.dcb.index.stats.unindexedEvents} events left to index (myelin.dcb.index.behind): try again later`
    : `Context ${name} stores events by aggregate, but this call needs a DCB context, as Axon Framework 5 does. Turn it into one with "myelin convert-context -c ${name}". Or create one with "myelin register-context -c NAME --dcb" and connect to it, or start a new server with axoniq.axonserver.standalone-dcb=true`
  // With this status, clients try again slowly.
  throw new ServerError('AXONIQ-2311', message, { status: GrpcStatus.FAILED_PRECONDITION })
}
