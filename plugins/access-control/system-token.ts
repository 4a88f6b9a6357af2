import { mkdir, open, readFile, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { newToken } from '../../src/access/index.js'
import type { Logger } from '../../src/kernel/index.js'

const OWNER_ONLY = 0o600
const READABLE_BY_OTHERS = 0o044

/**
 * Returns the system token, which the CLI on this machine uses. If the file is missing, it is created, but only at the default path. An
 * existing file is never modified, so operators can provide their own token, even on a read-only volume.
 */
export async function readSystemToken(file: string, isConfigured: boolean, log: Logger): Promise<string> {
  const found = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' && !isConfigured) return undefined
    throw new Error(
      `Cannot read the system token from ${file}: ${error.message}. Fix the file, or change axoniq.axonserver.accesscontrol.systemtokenfile`
    )
  })
  if (found === undefined) return createTokenFile(file)
  const token = found.trim()
  if (token === '')
    throw new Error(`The system token file ${file} is empty. Remove it, or write a token to it`)
  const { mode } = await stat(file)
  if (process.platform !== 'win32' && (mode & READABLE_BY_OTHERS) !== 0)
    log.warn(
      { file },
      'the system token is readable by other users on this machine: restrict the file to its owner (chmod 600)'
    )
  return token
}

/** Generates a token and writes it to `file`. Fails if the path already exists, even as a dangling symbolic link. */
async function createTokenFile(file: string): Promise<string> {
  const token = newToken()
  await mkdir(dirname(file), { recursive: true })
  const handle = await open(file, 'wx', OWNER_ONLY)
  try {
    await handle.writeFile(`${token}\n`)
    await handle.sync()
  } finally {
    await handle.close()
  }
  return token
}
