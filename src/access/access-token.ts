import { createHash, randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { Settings } from '../kernel/index.js'
import { ServerError } from '../wire/index.js'
import type { StoredToken } from './access-change.js'

const CHARACTERS_MIN = 16
const PREFIX_CHARACTERS = 4

/** Generates a random access token. */
export function newToken(): string {
  return randomUUID()
}

/** Returns the absolute path of the file that holds the node's system token. */
export function systemTokenFile(settings: Settings): string {
  const prefix = 'axoniq.axonserver.accesscontrol'
  return (
    settings.string(`${prefix}.systemtokenfile`) ?? join(settings.string(`${prefix}.token-dir`)!, '.token')
  )
}

/** Returns the hex-encoded SHA-256 of a token. Tokens are random, so no salt is needed, and the hash can serve as a lookup key. */
export function hashToken(token: string): string {
  return createHash('sha256').update(token).digest('hex')
}

/** Returns the hash and prefix that are stored for a token. Throws AXONIQ-2311 if the token is short enough to be guessed. */
export function toStoredToken(token: string): StoredToken {
  if (token.length < CHARACTERS_MIN)
    throw new ServerError('AXONIQ-2311', `The token must be at least ${CHARACTERS_MIN} characters long`)
  return { tokenHash: hashToken(token), tokenPrefix: token.slice(0, PREFIX_CHARACTERS) }
}
