import { CallRights, OPERATIONS, type Operation, ServerError } from '../wire/index.js'
import { allows, parseGrants } from './grants.js'

/** Returns the rights of a caller inside the server, whose roles never change. Throws AXONIQ-2510 for an unknown role. */
export function rightsOfRoles(name: string, roles: readonly string[]): CallRights {
  const grants = parseGrants(roles)
  const may = (_identity: unknown, operation: Operation, context: string | undefined) =>
    allows(grants, operation, context)
  const check = (identity: unknown, operation: Operation, context: string | undefined) => {
    if (may(identity, operation, context)) return
    const required =
      operation in OPERATIONS ? OPERATIONS[operation as keyof typeof OPERATIONS].join(', ') : 'any'
    throw new ServerError(
      'AXONIQ-1001',
      `${name} is not authorized for ${operation} in context ${context ?? 'any'}. The plugin must declare one of these roles: ${required}`
    )
  }
  return new CallRights({ may, check, hold: () => () => {} }, { id: name, name, roles }, 'AUTHENTICATED')
}
