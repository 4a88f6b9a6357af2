import { systemClock, token } from '../kernel/index.js'
import { type Identity, ServerError } from '../wire/index.js'
import type { AccessState, UserRecord } from './access-records.js'
import { applicationId, userId } from './account-index.js'
import { type Grants, isAdministrator } from './grants.js'
import {
  ADMINISTRATOR_PASSWORD_CHARACTERS_MIN,
  isLongPassword,
  type PasswordHasher
} from './password-hasher.js'

/**
 * When a token expires: after a duration such as `90d`, at an ISO 8601 time, or `never`. If it is undefined, a token that stays the same
 * keeps its expiry, and a new one gets the lifetime of the one that it replaces.
 */
export type Expires = string | undefined

/** Request to create or update an application. */
export interface SaveApplicationRequest {
  readonly name: string
  readonly description: string
  /** If omitted, a new application gets a generated token and an existing one keeps its token. */
  readonly token?: string | undefined
  readonly expires?: Expires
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
  /** Replaces the application's token and resolves with the new one. The old token stops working, at once or after `overlap`, a duration such as `1h`. */
  renewToken(application: string, expires?: Expires, overlap?: string): Promise<string>
  /** Records that these tokens are in use. Resolves with false, and records nothing, until all nodes support that. */
  recordTokenUse(tokenHashes: readonly string[]): Promise<boolean>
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
  { name, grants = [] }: { readonly name: string; readonly grants?: Grants },
  nowMs = systemClock.now()
): void {
  if (caller?.id !== applicationId(name)) return
  const remaining = [
    { grants },
    ...applications.filter(other => other.name !== name && !(other.expiry && other.expiry.atMs <= nowMs)),
    ...users.filter(({ password }) => password !== undefined)
  ]
  if (remaining.some(account => isAdministrator(account.grants))) return
  throw new ServerError(
    'AXONIQ-1001',
    `${name} is the last administrator. Register another administrator first`
  )
}

/**
 * Throws AXONIQ-2311 if saving `user` would give an administrator a short password, or make an administrator of a user who has one. An
 * existing administrator may keep any password. Applying a change must not check this, because the log has entries from before the rule.
 */
export function requireAdministratorPassword({ users }: AccessState, user: UserRecord): void {
  const former = users.find(({ name }) => name === user.name)
  const hash = user.password ?? (former && !isAdministrator(former.grants) ? former.password : undefined)
  if (!isAdministrator(user.grants) || hash === undefined || isLongPassword(hash)) return
  const rule = `An administrator's password must be at least ${ADMINISTRATOR_PASSWORD_CHARACTERS_MIN} characters long`
  throw new ServerError(
    'AXONIQ-2311',
    user.password === undefined
      ? `${rule}, and that of ${user.name} is not known to be. Set a new password together with the role ADMIN`
      : rule
  )
}
