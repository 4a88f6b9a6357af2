import {
  EventDeletedError,
  StorageBusyError,
  StorageCorruptionError,
  StorageFullError
} from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'

/** The error for a client whose data could not be stored. */
export function writeError(error: unknown): unknown {
  if (error instanceof StorageFullError || error instanceof StorageCorruptionError)
    return new ServerError('AXONIQ-9100', error.message, { cause: error })
  if (error instanceof StorageBusyError)
    return new ServerError('AXONIQ-1900', error.message, { cause: error })
  return error
}

/** The error for a client when stored data could not be read. */
export function readError(error: unknown): unknown {
  return error instanceof StorageCorruptionError || error instanceof EventDeletedError
    ? new ServerError('AXONIQ-9000', error.message, { cause: error })
    : error
}

/** Checks and `apply` return their refusals. This throws one, so that it reaches the client. */
export function throwIfRefused(result: unknown): void {
  if (result instanceof ServerError) throw result
}
