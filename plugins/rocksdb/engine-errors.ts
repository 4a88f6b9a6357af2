import {
  REPLACE_NODE_ADVICE,
  RESTORE_ADVICE,
  StorageCorruptionError,
  StorageFullError
} from '../../src/storage/index.js'

type FailureKind = 'damaged' | 'locked' | 'full'

/**
 * Patterns that classify an error by its message. They are needed because `rocksdb` 5 has no error codes, and no binding has an error code
 * for a full disk. Nothing else depends on the text of error messages.
 */
const STATUS_TEXTS: readonly (readonly [RegExp, FailureKind])[] = [
  [/(^|: )IO error: .*(No space left on device|Disk quota exceeded)/s, 'full'],
  [/(^|: )IO error: (lock |While lock file|LockFile |Failed to create lock file)/, 'locked'],
  [/(^|: )Corruption: /, 'damaged']
]

const CODES: Readonly<Record<string, FailureKind>> = {
  LEVEL_CORRUPTION: 'damaged',
  LEVEL_LOCKED: 'locked',
  ENOSPC: 'full',
  EDQUOT: 'full'
}

/** Translates an engine error into one that says what failed, where, and what to do. */
export function translateEngineError(error: unknown, directory: string): unknown {
  const [kind, text] = classify(error)
  if (kind === 'damaged') return corruptStoreError(directory, text, error)
  if (kind === 'full') {
    return new StorageFullError(
      `The disk that holds the state store in ${directory} is full: free up some space`,
      { cause: error }
    )
  }
  if (kind === 'locked') {
    return new Error(
      `The state store in ${directory} is in use by another process, or is already open in this one: stop the other node, or give this node its own directory (axoniq.axonserver.controldb-path)`,
      { cause: error }
    )
  }
  if (text === undefined) return error
  return new Error(`The state store in ${directory} failed: ${text}`, { cause: error })
}

export function corruptStoreError(
  directory: string,
  detail: string | undefined,
  cause?: unknown
): StorageCorruptionError {
  return new StorageCorruptionError(
    `The state store in ${directory} is corrupt: ${detail}. Restore the directory from a backup taken together with the event segments and the journal. ${RESTORE_ADVICE}. ${REPLACE_NODE_ADVICE}`,
    { cause }
  )
}

/** Classifies by the first recognized error in the `cause` chain, because abstract-level wraps errors that occur while opening. */
function classify(error: unknown): readonly [kind: FailureKind | undefined, text: string | undefined] {
  let text: string | undefined
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    text = cause.message
    const kind = kindOf(cause)
    if (kind !== undefined) return [kind, text]
  }
  return [undefined, text]
}

function kindOf(error: Error): FailureKind | undefined {
  const full = STATUS_TEXTS[0]!
  if (full[0].test(error.message)) return full[1]
  const { code } = error as NodeJS.ErrnoException
  if (code !== undefined && code in CODES) return CODES[code]
  return STATUS_TEXTS.find(([text]) => text.test(error.message))?.[1]
}
