import { closeSync, constants, fstatSync, openSync, type Stats } from 'node:fs'

/**
 * Opens a file that someone else may have placed, and passes it to `use`. Checks of `stats` hold for what is read from `descriptor`,
 * whereas a name may lead to another file at any moment. Opening a FIFO does not block. `flags` are those of open(2).
 */
export function withOpenFile<T>(
  path: string,
  use: (descriptor: number, stats: Stats) => T,
  flags = constants.O_RDONLY
): T {
  const descriptor = openSync(path, flags | constants.O_NONBLOCK | constants.O_NOCTTY)
  try {
    return use(descriptor, fstatSync(descriptor))
  } finally {
    closeSync(descriptor)
  }
}

/** Returns whether a file belongs neither to the current user nor to root. Always false on Windows. */
export function isOfAnotherUser({ uid }: Stats): boolean {
  return uid !== 0 && uid !== (process.getuid?.() ?? uid)
}

/** Returns whether every user may write to a file or directory. Always false on Windows, which has no such bit and reports it as set. */
export function isWorldWritable({ mode }: Stats): boolean {
  return process.platform !== 'win32' && (mode & constants.S_IWOTH) !== 0
}
