import { StorageCorruptionError } from '../storage-errors.js'
import type { SegmentSummary } from './types.js'

/** The replica cannot be opened, because one of the segments that it needs is corrupt. It stays closed until the file is repaired. */
export class UnreadableSegmentError extends StorageCorruptionError {
  constructor(
    /** The expected content of the file. */
    readonly expected: SegmentSummary,
    cause: StorageCorruptionError
  ) {
    super(cause.message, { cause })
  }
}

/** Creates the error for a corrupt segment file. Its message gives the location, the problem and the remedy. */
export function corruptSegmentError(
  path: string,
  position: number,
  detail: string,
  cause?: unknown
): StorageCorruptionError {
  return new StorageCorruptionError(
    `Event segment ${path} is corrupt at byte ${position}: ${detail}. ` +
      'A running node repairs its files from other replicas. If no replica has these events, "myelin status" explains how to repair them from a backup',
    cause === undefined ? undefined : { cause }
  )
}

/** Returns whether the error, or its cause, reports an unreadable sector (EIO) or corruption detected by the file system (EBADMSG). */
export function isMediaError(error: unknown): boolean {
  const { code, cause } = (error ?? {}) as { code?: unknown; cause?: unknown }
  return code === 'EIO' || code === 'EBADMSG' || (cause !== undefined && isMediaError(cause))
}
