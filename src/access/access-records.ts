import type { Grants } from './grants.js'

/** A registered application. Stored and replicated as JSON. */
export interface ApplicationRecord {
  readonly name: string
  readonly description: string
  /** Hex-encoded SHA-256 of the token. The token itself is shown once and never stored. */
  readonly tokenHash: string
  /** The first characters of the token, which let operators tell tokens apart. */
  readonly tokenPrefix: string
  readonly grants: Grants
  readonly metaData: Readonly<Record<string, string>>
}

/** A registered user. Stored and replicated as JSON. */
export interface UserRecord {
  readonly name: string
  /** The password hash, from `PasswordHasher.hash`. A user without one cannot log in. */
  readonly password?: string
  readonly grants: Grants
}

/** The cluster's applications and users. They are part of the cluster metadata, which the `_admin` group replicates as JSON. */
export interface AccessState {
  /** Both lists are sorted by name. */
  readonly applications: readonly ApplicationRecord[]
  readonly users: readonly UserRecord[]
}

export const EMPTY_ACCESS_STATE: AccessState = { applications: [], users: [] }
