import { readFile, stat } from 'node:fs/promises'

/** A file path and the property that configures it. Error messages mention both. */
export interface ConfiguredFile {
  readonly property: string
  readonly path: string
}

/** A certificate takes a few kilobytes, and a bundle of all public CAs about 250 kB. */
const BYTES_MAX = 4 * 1024 * 1024

/** Reports a file that cannot be used for TLS. The message gives the file, the property, the reason and the remedy. */
export class UnusableFileError extends Error {
  constructor({ path, property }: ConfiguredFile, reason: string, remedy: string) {
    super(`${path} (${property}) ${reason}. ${remedy}`)
  }
}

/** Reads a file. Throws `UnusableFileError` if it is unreadable, empty, or larger than 4 MiB. */
export async function readConfiguredFile(file: ConfiguredFile): Promise<Buffer> {
  try {
    const { size } = await stat(file.path)
    if (size > 0 && size <= BYTES_MAX) return await readFile(file.path)
    const reason = size === 0 ? 'is empty' : 'is larger than 4 MiB, which is too large for a certificate file'
    throw new UnusableFileError(file, reason, `Replace the file, or check ${file.property}`)
  } catch (error) {
    if (error instanceof UnusableFileError) throw error
    throw new UnusableFileError(file, ...refusalOf(error as NodeJS.ErrnoException, file))
  }
}

function refusalOf({ code, message }: NodeJS.ErrnoException, { property }: ConfiguredFile): [string, string] {
  switch (code) {
    case 'ENOENT':
      return [
        'does not exist',
        `Check ${property}; relative paths are resolved against the working directory`
      ]
    case 'EACCES':
    case 'EPERM':
      return ['is not readable by this user', 'Grant read permission to the user that runs the server']
    case 'EISDIR':
      return ['is a directory', `Set ${property} to a file`]
    default:
      return [`cannot be read: ${message}`, `Check the file and ${property}`]
  }
}
