import { type Identity, ServerError } from '../wire/index.js'
import type { AccessState } from './access-records.js'
import { applicationId, userId } from './account-index.js'
import { allows, type Grants } from './grants.js'

/** Throws AXONIQ-1001 if the caller is `user`. Users cannot change or delete their own accounts, so an administrator always remains. */
export function rejectOwnAccountChange(caller: Identity | undefined, user: string): void {
  if (caller?.id === userId(user))
    throw new ServerError('AXONIQ-1001', 'You cannot change your own account. Ask another administrator')
}

/**
 * Throws AXONIQ-1001 if an application is the last administrator and tries to give up its own ADMIN role. `grants` are the application's
 * grants after the change; omit them for a deletion.
 */
export function requireRemainingAdministrator(
  { applications, users }: AccessState,
  caller: Identity | undefined,
  { name, grants = [] }: { readonly name: string; readonly grants?: Grants }
): void {
  if (caller?.id !== applicationId(name)) return
  const remaining = [
    { grants },
    ...applications.filter(other => other.name !== name),
    ...users.filter(({ password }) => password !== undefined)
  ]
  if (remaining.some(account => allows(account.grants, 'CREATE_APP', undefined))) return
  throw new ServerError(
    'AXONIQ-1001',
    `${name} is the last administrator. Register another administrator first`
  )
}
