import { createHash } from 'node:crypto'

const DIGEST_LENGTH = 8
/** Only the end of a text is hashed, so that the cost does not grow with its length. */
const HASHED_LENGTH = 2048

/** Shortens a text to at most `lengthMax` characters. A shortened text ends with `~` and a digest, so that names stay distinct. */
export function shorten(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  const digest = createHash('sha256')
    .update(`${text.length} ${text.slice(-HASHED_LENGTH)}`)
    .digest('hex')
  const start = text.slice(0, lengthMax - DIGEST_LENGTH - 1).replace(/[\ud800-\udbff]$/, '')
  return `${start}~${digest.slice(0, DIGEST_LENGTH)}`
}
