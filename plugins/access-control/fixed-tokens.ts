import { mkdir, open, readFile, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import {
  type AuthenticationRequest,
  type Authenticator,
  hashToken,
  newToken,
  type Principal,
  systemTokenFile
} from '../../src/access/index.js'
import type { Logger, Settings } from '../../src/kernel/index.js'
import { ROLES } from '../../src/wire/index.js'

const PREFIX = 'axoniq.axonserver.accesscontrol'
const CHARACTERS_MIN = 16

/** Other roles cover these two, and a node of release 0.5 would refuse a forwarded call whose caller has a role that it does not know. */
const ALL_ROLES = ROLES.filter(role => role !== 'BACKUP' && role !== 'ERASE')

const OWNER_ONLY = 0o600
const READABLE_BY_OTHERS = 0o044

/** Authenticates the system token and the tokens in this node's properties, for installations that do not register applications. */
export class FixedTokens implements Authenticator {
  readonly name = 'fixed-tokens'
  /** This authenticator runs first, so the others never see these tokens. The tokens also work while another authenticator is down. */
  readonly order = Number.MIN_SAFE_INTEGER
  readonly #byHash = new Map<string, Principal>()

  authenticate({ token }: AuthenticationRequest): Principal | undefined {
    return token ? this.#byHash.get(hashToken(token)) : undefined
  }

  /** Reads the configured tokens and the system token. Generates the system token if its default file does not exist. */
  async load(settings: Settings, log: Logger): Promise<void> {
    this.#readProperties(settings, log)
    const isConfigured = settings.string(`${PREFIX}.systemtokenfile`) !== undefined
    const text = await readSystemToken(systemTokenFile(settings), isConfigured, log)
    this.#byHash.set(hashToken(text), { name: 'system', roles: ALL_ROLES })
  }

  #readProperties(settings: Settings, log: Logger): void {
    const token = settings.string(`${PREFIX}.token`)
    const adminToken = settings.string(`${PREFIX}.admin-token`)
    if ((token === undefined) !== (adminToken === undefined))
      log.warn(
        `${PREFIX}.${token === undefined ? 'token' : 'admin-token'} is not set: ${token === undefined ? 'clients' : 'administrators'} need an application token or the system token`
      )
    const used = [
      { name: 'User', text: token, roles: ['USE_CONTEXT'] },
      { name: 'Admin', text: adminToken, roles: ALL_ROLES }
    ]
    for (const { text, ...principal } of used) {
      if (text === undefined) continue
      if (text.length < CHARACTERS_MIN)
        log.warn(
          `the ${principal.name} token is shorter than ${CHARACTERS_MIN} characters and could be guessed: use a longer one`
        )
      this.#byHash.set(hashToken(text), principal)
    }
  }
}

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
