import { StorageDamagedError } from '../log-storage.js'
import type { SegmentSummary } from './types.js'

export interface DamagePlace {
  readonly path: string
  readonly position: number
}

/** Keeps a replica closed until the file is repaired. */
export class UnreadableSegmentError extends StorageDamagedError {
  constructor(
    /** What the file should hold. */
    readonly expected: SegmentSummary,
    cause: StorageDamagedError
  ) {
    super(cause.message, { cause })
  }
}

/** Says what is wrong, where, and what happens next. */
export function damaged(place: DamagePlace, what: string, cause?: unknown): StorageDamagedError {
  return new StorageDamagedError(
    `Event segment ${place.path} is damaged at byte ${place.position}: ${what}. ` +
      'A running node repairs its files from other replicas. If none has these events, "myelin status" says how to repair them from a backup',
    cause === undefined ? undefined : { cause }
  )
}

/** The disk cannot read a sector, or the file system has found it corrupt. */
export function isMediumError(error: unknown): boolean {
  const { code, cause } = (error ?? {}) as { code?: unknown; cause?: unknown }
  return code === 'EIO' || code === 'EBADMSG' || (cause !== undefined && isMediumError(cause))
}
