import { ServerError } from '../server-error.js'
import { type AccessGate, credentialOf, type Identity } from './access-gate.js'
import { ALL_RIGHTS, type AuthorizedCall, CallRights, NO_RIGHTS } from './call-rights.js'

/** Maximum size of an encoded caller identity. Nodes of every version close the connection if they receive a larger one. */
export const ENCODED_CALLER_BYTES_MAX = 4096

const ENCODED_ANONYMOUS = serializeIdentity(NO_RIGHTS.identity)
const encoded = new WeakMap<Identity, string>()

/**
 * Encodes the caller's `Identity` as JSON, without secrets, for a forwarded call. Returns an empty string if access control is disabled. If
 * the result would exceed `ENCODED_CALLER_BYTES_MAX`, only the roles for the call's context are included. Forwarding can therefore reduce a
 * caller's rights, but never extend them.
 */
export function encodeCaller({
  rights,
  context
}: {
  readonly rights: CallRights
  readonly context: string
}): string {
  if (rights === ALL_RIGHTS) return ''
  const { identity } = rights
  const cached = encoded.get(identity)
  if (cached !== undefined) return cached
  const complete = serializeIdentity(identity)
  if (fits(complete)) {
    encoded.set(identity, complete)
    return complete
  }
  const roles = identity.roles?.filter(role => role.endsWith(`@${context}`) || role.endsWith('@*'))
  const reduced = serializeIdentity({ ...identity, roles })
  return fits(reduced) ? reduced : ENCODED_ANONYMOUS
}

/**
 * Returns the rights for a call that another node authorized and forwarded. Pass this node's `gate` even if access control is disabled
 * here. A node without access control sends no caller, so its calls get rights only for their own operation and context.
 */
export function forwardedRights(
  caller: string | undefined,
  call: AuthorizedCall,
  gate: AccessGate | undefined
): CallRights {
  if (caller === undefined && gate?.isClosed !== true) return ALL_RIGHTS
  if (caller === ENCODED_ANONYMOUS || call.operation === 'OPEN') return NO_RIGHTS
  if (caller === undefined) return restrictedRights(NO_RIGHTS.identity, call)
  const identity = JSON.parse(caller) as Identity
  return gate === undefined
    ? restrictedRights(identity, call)
    : new CallRights(gate, identity, call.operation)
}

function restrictedRights(identity: Identity, checked: AuthorizedCall): CallRights {
  const may: AccessGate['may'] = (_identity, operation, context) =>
    (operation === checked.operation || operation === 'AUTHENTICATED') &&
    (context === undefined || context === checked.context)
  const check: AccessGate['check'] = (_identity, operation, context) => {
    if (may(identity, operation, context)) return
    throw new ServerError(
      'AXONIQ-1001',
      `The call was forwarded without the caller's permissions for context ${context}. Use the same version and access control settings on all nodes`
    )
  }
  return new CallRights({ may, check, hold: () => () => {} }, identity, checked.operation)
}

function serializeIdentity(identity: Identity): string {
  const { id, name, roles } = identity
  return JSON.stringify({ id, name, roles, credential: credentialOf(identity) })
}

function fits(text: string): boolean {
  return Buffer.byteLength(text) <= ENCODED_CALLER_BYTES_MAX
}
