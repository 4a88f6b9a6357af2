// Whoever opens a stream takes events from its other clients and moves its position, and whoever creates it chooses which events it has.
// So a stream belongs to one caller (ADR 22).

import { ServerError } from '../../../wire/index.js'
import { quoteTruncated } from './stream-errors.js'
import type { StreamDefinition } from './stream-record.js'

/** The start of the ids that plugins use. */
export const RESERVED_PREFIX = 'myelin-'

export interface StreamCaller {
  /** The id of the caller's identity. It outlasts a token, and even the registration. */
  readonly caller: string
  /** A `manager` may change the streams of the context, and a `reader` may only read events. Absent without access control. */
  readonly kind?: 'reader' | 'manager' | 'plugin' | undefined
}

type Ownership = Pick<StreamDefinition, 'owner' | 'ownerSetBy'>

/** Returns the ownership of a stream that a caller creates for `owner`. An empty one leaves the stream unassigned. */
export function ownershipOf({ kind }: StreamCaller, owner: string): Ownership {
  if (kind === undefined) return {}
  return { ...(owner !== '' && { owner }), ownerSetBy: kind === 'reader' ? kind : 'manager' }
}

/** Throws AXONIQ-1001 unless the caller may open a stream, or create it if it has no `definition`. `filter` is the one that it asks for. */
export function checkOwner(
  { context, id, definition }: { context: string; id: string; definition: StreamDefinition | undefined },
  { caller, kind }: StreamCaller,
  filter = definition?.filter
): void {
  if (kind === undefined) return
  const refuse = (reason: string) =>
    new ServerError('AXONIQ-1001', `The persistent stream ${quoteTruncated(id)} ${reason}`)
  if (id.startsWith(RESERVED_PREFIX) && (kind === 'reader' || (kind === 'manager' && !definition)))
    throw refuse(
      `has an id that is reserved for plugins. Use one that does not start with ${RESERVED_PREFIX}`
    )
  if (definition === undefined || definition.owner === caller) return
  const { owner, ownerSetBy } = definition
  if (ownerSetBy === undefined) {
    // Such a stream may be shared on purpose, because release 0.5 allowed that.
    if (owner === undefined || (kind !== 'reader' && filter === definition.filter)) return
  } else if (owner === undefined && kind !== 'reader') return
  throw refuse(
    `${owner === undefined ? 'has not been assigned to an application' : `belongs to ${owner}`}. Use another id, or have an operator delete the stream or hand it over with "myelin streams assign ${quoteTruncated(id)} -c ${context} --owner ${caller}"`
  )
}
