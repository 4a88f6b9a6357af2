/** The answer of `GET /v1/backups`. Folders are absolute paths on the node. */
export interface BackupStatus {
  readonly running: BackupProgress | undefined
  /** The last backup that succeeded, also before a restart. */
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
  readonly contexts: readonly { readonly name: string; readonly lastToken: number }[]
  /** The older backups that were removed. */
  readonly removed: readonly string[]
  readonly warnings: readonly string[]
}
