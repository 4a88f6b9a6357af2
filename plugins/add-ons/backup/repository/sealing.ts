import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from 'node:crypto'
import { freeBuffer } from '../../../../src/kernel/index.js'

// The cryptography of sealed backups. docs/reference/backup-format.md specifies it, and none of it may change within a format.

/** The backup keys of a node or a command. */
export interface Keyring {
  /** Seals new backups. */
  readonly current?: BackupKey | undefined
  /** Every key that opens backups, starting with `current`. */
  readonly all: readonly BackupKey[]
  /** Whether the operator accepts backups in a bucket that are not sealed. */
  readonly allowsUnsealed: boolean
}

export const NO_KEYS: Keyring = { all: [], allowsUnsealed: false }

const CIPHER = 'aes-256-gcm'
const KEY_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** How much longer a sealed message is than its content. */
export const SEAL_BYTES = NONCE_BYTES + TAG_BYTES

/** An operator's secret, and the keys that are derived from it with HKDF-SHA256 (RFC 5869). */
export class BackupKey {
  /** Tells which key has sealed a manifest. */
  readonly id: string
  readonly manifestKey: Buffer
  readonly #secret: string

  constructor(secret: string) {
    this.#secret = secret
    this.manifestKey = derive(secret, 'manifest')
    this.id = idOf(this.manifestKey)
  }

  /** Returns the key for the blocks that an owner writes. Manifests carry it, so those blocks stay usable after this key has been retired. */
  dataKeyOf(owner: string): DataKey {
    return new DataKey(derive(this.#secret, `data ${owner}`))
  }
}

/** Encrypts blocks, and gives them names that reveal nothing about their content. */
export class DataKey {
  readonly id: string
  readonly blockKey: Buffer
  readonly #nameKey: Buffer

  constructor(readonly secret: Buffer) {
    this.id = idOf(secret)
    this.blockKey = derive(secret, 'block')
    this.#nameKey = derive(secret, 'name')
  }

  /** `sha256` is the hash of the block's content, in hex. */
  nameOf(sha256: string): string {
    return createHmac('sha256', this.#nameKey).update(sha256).digest('hex')
  }
}

/**
 * Encrypts and authenticates `content`, and authenticates `context` with it. The nonce is random, which allows 2^32 messages for each key
 * (NIST SP 800-38D §8.3).
 */
export function seal(key: Buffer, content: Buffer, context: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(context)
  const ciphertext = cipher.update(content)
  const message = Buffer.concat([nonce, ciphertext, cipher.final(), cipher.getAuthTag()])
  freeBuffer(ciphertext)
  return message
}

/** The inverse of `seal`. Returns undefined unless the message was sealed with this key and context, and is unchanged. */
export function unseal(key: Buffer, message: Buffer, context: Buffer): Buffer | undefined {
  if (message.length < SEAL_BYTES) return undefined
  const decipher = createDecipheriv(CIPHER, key, message.subarray(0, NONCE_BYTES), {
    authTagLength: TAG_BYTES
  })
  decipher.setAAD(context).setAuthTag(message.subarray(-TAG_BYTES))
  const content = decipher.update(message.subarray(NONCE_BYTES, -TAG_BYTES))
  try {
    decipher.final()
    return content
  } catch {
    return undefined
  }
}

function derive(secret: Buffer | string, purpose: string): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', `myelin-backup ${purpose}`, KEY_BYTES))
}

function idOf(key: Buffer): string {
  return derive(key, 'id').toString('hex', 0, 8)
}
