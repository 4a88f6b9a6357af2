import { reasonOf } from '../../kernel/index.js'

export type FailureReason = 'busy' | 'refused' | 'broken' | 'timeout' | 'failed'

/** A failed state transfer. `TransferManager` converts it into a `TransferResult`. */
export class TransferFailure extends Error {
  override readonly name = 'TransferFailure'

  constructor(
    /** `busy`: too many transfers. `refused`: rejected by the peer. `broken`: stream error or corrupt data. `failed`: local error. */
    readonly reason: FailureReason,
    message: string,
    options?: ErrorOptions
  ) {
    super(message, options)
  }
}

/** Returns the promise's result, and converts a rejection into a `TransferFailure`. */
export async function withFailureReason<T>(reason: FailureReason, promise: Promise<T>): Promise<T> {
  try {
    return await promise
  } catch (error) {
    throw toTransferFailure(error, reason)
  }
}

/** Wraps an error in a `TransferFailure` with the given reason, unless it already is one. */
export function toTransferFailure(error: unknown, reason: FailureReason): TransferFailure {
  if (error instanceof TransferFailure) return error
  return new TransferFailure(reason, reasonOf(error), { cause: error })
}
