import { ServerError } from '../server-error.js'
import type { AccessGate, Identity } from './access-gate.js'
import { ALL_RIGHTS, CallRights, type CheckedCall, NO_RIGHTS } from './call-rights.js'

/** Nodes of every version close a connection on which the caller of a call is longer. */
export const CALLER_BYTES_MAX = 4096

const NOBODY = textOf(NO_RIGHTS.identity)
const encoded = new WeakMap<Identity, string>()

/**
 * The caller as it travels with a forwarded call: its `Identity` as JSON, without secrets. Empty while access control is off. If its
 * roles do not fit, it keeps only those for the context of the call, so it may do less than on its own node, never more.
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
  const known = encoded.get(identity)
  if (known !== undefined) return known
  const whole = textOf(identity)
  if (fits(whole)) {
    encoded.set(identity, whole)
    return whole
  }
  const roles = identity.roles?.filter(role => role.endsWith(`@${context}`) || role.endsWith('@*'))
  const reduced = textOf({ ...identity, roles })
  return fits(reduced) ? reduced : NOBODY
}

/**
 * The rights of a call that another node has admitted and forwarded. `gate` is this node's, also if its access control is off. A call
 * without a caller, as version 0.2.0 sends it, may do only what that node has checked.
 */
export function forwardedRights(
  caller: string | undefined,
  call: CheckedCall,
  gate: AccessGate | undefined
): CallRights {
  if (caller === undefined && gate?.isClosed !== true) return ALL_RIGHTS
  if (caller === NOBODY || call.operation === 'OPEN') return NO_RIGHTS
  if (caller === undefined) return onlyChecked(NO_RIGHTS.identity, call)
  const identity = JSON.parse(caller) as Identity
  return gate === undefined ? onlyChecked(identity, call) : new CallRights(gate, identity, call.operation)
}

function onlyChecked(identity: Identity, checked: CheckedCall): CallRights {
  const may: AccessGate['may'] = (_identity, operation, context) =>
    (operation === checked.operation || operation === 'AUTHENTICATED') &&
    (context === undefined || context === checked.context)
  const check: AccessGate['check'] = (_identity, operation, context) => {
    if (may(identity, operation, context)) return
    throw new ServerError(
      'AXONIQ-1001',
      `The call was forwarded without the rights of its caller in context ${context}: run the same version and access control on all nodes`
    )
  }
  return new CallRights({ may, check, hold: () => () => {} }, identity, checked.operation)
}

function textOf({ id, name, roles }: Identity): string {
  return JSON.stringify({ id, name, roles })
}

function fits(text: string): boolean {
  return Buffer.byteLength(text) <= CALLER_BYTES_MAX
}
