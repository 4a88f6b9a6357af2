import type { Grants } from './grants.js'

/** A registered application. Stored and replicated as JSON. */
export interface ApplicationRecord {
  readonly name: string
  readonly description: string
  /** Hex-encoded SHA-256 of the token. The token itself is shown once and never stored. */
  readonly tokenHash: string
  /** The first characters of the token, which let operators tell tokens apart. */
  readonly tokenPrefix: string
  readonly expiry?: TokenExpiry
  /** The token that this one has replaced, if it was to remain valid for a while. */
  readonly formerToken?: { readonly tokenHash: string; readonly expiresAtMs: number }
  /** Absent until the nodes have begun to track the token. */
  readonly usage?: TokenUsage
  readonly grants: Grants
  readonly metaData: Readonly<Record<string, string>>
}

export interface TokenExpiry {
  /** From this time on, by its own clock, each node refuses the token. */
  readonly atMs: number
  /** How long the token was valid when its expiry was set. A token that replaces it gets the same lifetime. */
  readonly lifetimeMs: number
}

export interface TokenUsage {
  /** Nothing is known about the time before this. */
  readonly trackedSinceMs: number
  /** Up to an hour before the latest use. Absent if there has been none since `trackedSinceMs`. */
  readonly lastUsedAtMs?: number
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
