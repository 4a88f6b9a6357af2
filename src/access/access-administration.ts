import { token } from '../kernel/index.js'
import type { AccessState } from './access-records.js'
import type { Grants } from './grants.js'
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
