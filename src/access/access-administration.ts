import { token } from '../kernel/index.js'
import { type Identity, ServerError } from '../wire/index.js'
import type { AccessState } from './access-records.js'
import { applicationId, userId } from './account-index.js'
import { allows, type Grants } from './grants.js'
import type { PasswordHasher } from './password-hasher.js'

/** Request to create or update an application. */
export interface SaveApplicationRequest {
  readonly name: string
  readonly description: string
  /** If omitted, a new application gets a generated token and an existing one keeps its token. */
  readonly token?: string | undefined
  readonly grants: Grants
  readonly metaData: Readonly<Record<string, string>>
}

/** Request to create or update a user. */
export interface SaveUserRequest {
  readonly name: string
  /** If omitted, an existing user keeps their password and a new user cannot log in. */
  readonly password?: string | undefined
  readonly grants: Grants
}

/** Manages the cluster's applications and users. Each method resolves once its change is committed and applied on this node. */
export interface AccessAdministration {
  readonly state: AccessState
  readonly passwords: PasswordHasher
  /** Creates or updates an application. Resolves with its new token, or with '' if the token is unchanged. */
  saveApplication(application: SaveApplicationRequest): Promise<string>
  /** Replaces the application's token and resolves with the new one. The old token stops working. */
  renewToken(application: string): Promise<string>
  deleteApplication(name: string): Promise<void>
  saveUser(user: SaveUserRequest): Promise<void>
  /** Deletes a user. Succeeds even if the user does not exist. */
  deleteUser(name: string): Promise<void>
  /** Registers a listener that is called whenever `state` changes. */
  onChange(listener: () => void): void
}

export const AccessAdministration = token<AccessAdministration>('access/AccessAdministration@1')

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
