import { createHash, randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { parseDuration, parseTime, type Settings } from '../kernel/index.js'
import { ServerError } from '../wire/index.js'
import type { StoredToken } from './access-change.js'
import type { TokenExpiry } from './access-records.js'

const CHARACTERS_MIN = 16
const PREFIX_CHARACTERS = 4
const LIFETIME_MS_MAX = 100 * 365 * 86_400_000
const OVERLAP_MS_MAX = 30 * 86_400_000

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

/** Returns how long a replaced token remains valid. Throws AXONIQ-2311 unless `text` is a duration of up to 30 days. */
export function parseOverlapMs(text: string): number {
  const overlapMs = /^\d+[smhd]$/.test(text) ? parseDuration(text, 's')! : 0
  if (overlapMs > 0 && overlapMs <= OVERLAP_MS_MAX) return overlapMs
  throw new ServerError('AXONIQ-2311', 'The overlap must be a duration from 1s to 30d, such as 1h')
}

/** Parses an `Expires`, and returns null for `never`. Throws AXONIQ-2311 if it is invalid, or not in the future. */
export function parseExpiry(text: string, nowMs: number): TokenExpiry | null {
  if (text === 'never') return null
  const lifetimeMs = /^\d+[smhd]$/.test(text) ? parseDuration(text, 's')! : (parseTime(text) ?? nowMs) - nowMs
  if (lifetimeMs > 0 && lifetimeMs <= LIFETIME_MS_MAX)
    return { atMs: Math.floor(nowMs + lifetimeMs), lifetimeMs: Math.ceil(lifetimeMs) }
  throw new ServerError(
    'AXONIQ-2311',
    `The expiry must be a duration such as 90d, a time within the next 100 years such as 2030-01-31T12:00:00Z, or never. This node's clock shows ${new Date(nowMs).toISOString()}`
  )
}
