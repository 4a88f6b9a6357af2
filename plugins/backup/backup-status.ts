import type { Gap } from './gaps.js'

/** The answer of `GET /v1/backups`. Folders are absolute paths on the node. */
export interface BackupStatus {
  readonly running: BackupProgress | undefined
  /** The last backup that was written, also before a restart. It may not be current. */
  readonly last: BackupReport | undefined
  /** The last attempt, if it has failed. */
  readonly failed: { readonly folder: string; readonly reason: string } | undefined
}

export interface BackupProgress {
  readonly folder: string
  writtenBytes: number
  /** Shared with an earlier backup, or kept from an interrupted run. */
  reusedBytes: number
}

export interface BackupReport extends BackupProgress {
  /** Milliseconds since the epoch. */
  readonly takenAtMs: number
  /** The backup holds everything that was acknowledged before `takenAtMs`. Otherwise `gaps` says what it may lack. */
  readonly current: boolean
  readonly gaps: readonly Gap[]
  /** `takenAtMs` of the last current backup, which may be this one. Absent if the node has made none. */
  readonly lastCurrentAtMs?: number
  readonly contexts: readonly { readonly name: string; readonly lastToken: number }[]
  /** The older backups that were removed. */
  readonly removed: readonly string[]
  /** The older backups that stay although they exceed `keep`. */
  readonly kept: readonly KeptBackup[]
  /** Sentences for the operator, which also cover `gaps` and `kept`. */
  readonly warnings: readonly string[]
}

export interface KeptBackup {
  readonly folder: string
  /** Each completes the sentence "It is kept because …". */
  readonly reasons: readonly string[]
}
