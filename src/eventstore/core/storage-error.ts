import {
  EventDeletedError,
  StorageBusyError,
  StorageCorruptionError,
  StorageFullError
} from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'

/** Converts a failed write into AXONIQ-9100 if storage is full or corrupt, or AXONIQ-1900 if it is busy. Other errors pass through. */
export function toWriteError(error: unknown): unknown {
  if (error instanceof StorageFullError || error instanceof StorageCorruptionError)
    return new ServerError('AXONIQ-9100', error.message, { cause: error })
  if (error instanceof StorageBusyError)
    return new ServerError('AXONIQ-1900', error.message, { cause: error })
  return error
}

/** Converts a failed read into a client error: AXONIQ-9000 if the data is corrupt or deleted. Other errors pass through. */
export function toReadError(error: unknown): unknown {
  return error instanceof StorageCorruptionError || error instanceof EventDeletedError
    ? new ServerError('AXONIQ-9000', error.message, { cause: error })
    : error
}

/** Throws `result` if it is a `ServerError`. Validation and `apply` return their errors instead of throwing them. */
export function throwIfServerError(result: unknown): void {
  if (result instanceof ServerError) throw result
}
