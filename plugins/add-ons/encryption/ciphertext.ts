import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import type { Field } from './fields.js'

/** The metadata entry of a stored event that has encrypted fields. Its value is the event's marker. */
export const MARKER_KEY = 'myelin.encryption'

/** The metadata entry that readers get with an event that has a shredded field. It is never stored. */
export const SHREDDED_KEY = 'myelin.shredded'

/** The length of a key id: 128 bits in base64url. */
export const KEY_ID_LENGTH = 22

/** An encrypted field, which is stored as the JSON string `"MARKER:KEY_ID:SEALED"`. The position is in bytes, and includes the quotes. */
export interface EncryptedField {
  readonly start: number
  readonly end: number
  readonly keyId: string
  readonly sealed: string
}

export interface SubjectKey {
  readonly id: string
  /** Undefined if the key has been shredded. */
  readonly bytes: Buffer | undefined
}

const ALGORITHM = 'aes-256-gcm'
const IV_BYTES = 12
const TAG_BYTES = 16
const MARKER = /^enc1:[\w-]{16}$/

/** Encrypts with a random IV, and returns IV, ciphertext and tag in base64url. `binding` is the additional authenticated data. */
export function seal(key: Buffer, plaintext: Buffer, binding: string): string {
  const iv = randomBytes(IV_BYTES)
  const cipher = createCipheriv(ALGORITHM, key, iv).setAAD(Buffer.from(binding))
  return Buffer.concat([iv, cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]).toString(
    'base64url'
  )
}

/** Reverses `seal`. Returns undefined if the key or the binding differs, or if `sealed` has been modified. */
export function unseal(key: Buffer, sealed: string, binding: string): Buffer | undefined {
  const bytes = Buffer.from(sealed, 'base64url')
  if (bytes.length < IV_BYTES + TAG_BYTES) return undefined
  const decipher = createDecipheriv(ALGORITHM, key, bytes.subarray(0, IV_BYTES))
  decipher.setAAD(Buffer.from(binding)).setAuthTag(bytes.subarray(-TAG_BYTES))
  const plaintext = decipher.update(bytes.subarray(IV_BYTES, -TAG_BYTES))
  try {
    decipher.final()
    return plaintext
  } catch {
    return undefined
  }
}

/**
 * Encrypts the fields, and leaves every other byte as it is. The marker is random, so the client's own strings cannot contain it. Of a field
 * whose key is shredded, only the key's id is kept.
 */
export function encryptFields(
  text: string,
  fields: readonly Field[],
  keyOf: (subject: string) => SubjectKey
) {
  const marker = `enc1:${randomBytes(12).toString('base64url')}`
  const chunks = fields.map(({ start, end, subject }, i) => {
    const { id, bytes } = keyOf(subject)
    const sealed = bytes === undefined ? '' : seal(bytes, Buffer.from(text.slice(start, end)), marker)
    return `${text.slice(fields[i - 1]?.end ?? 0, start)}"${marker}:${id}:${sealed}"`
  })
  return { marker, data: Buffer.from(chunks.join('') + text.slice(fields.at(-1)?.end ?? 0)) }
}

/** Finds the encrypted fields of a stored payload, in order. It needs neither the rules nor a JSON parser. */
export function findEncryptedFields(data: Buffer, marker: string): EncryptedField[] {
  if (!MARKER.test(marker)) return []
  const prefix = `"${marker}:`
  const fields: EncryptedField[] = []
  // In latin1, the position of a character is that of its byte.
  const text = data.toString('latin1')
  for (let start = text.indexOf(prefix); start >= 0; start = text.indexOf(prefix, fields.at(-1)!.end)) {
    const closing = text.indexOf('"', start + 1)
    if (closing < 0) break
    const content = text.slice(start + prefix.length, closing)
    const [keyId, sealed] = [content.slice(0, KEY_ID_LENGTH), content.slice(KEY_ID_LENGTH + 1)]
    fields.push({ start, end: closing + 1, keyId, sealed })
  }
  return fields
}

/** Replaces each encrypted field with the JSON that `decrypt` returns for it. */
export function replaceFields(
  data: Buffer,
  fields: readonly EncryptedField[],
  decrypt: (field: EncryptedField, index: number) => Buffer
): Buffer {
  const chunks: Buffer[] = []
  let copiedTo = 0
  for (const [i, field] of fields.entries()) {
    chunks.push(data.subarray(copiedTo, field.start), decrypt(field, i))
    copiedTo = field.end
  }
  chunks.push(data.subarray(copiedTo))
  return Buffer.concat(chunks)
}
