import { basename } from 'node:path/posix'
import { BackupFileError } from '../files.js'
import type { BackupHeader } from '../header.js'
import { FORMAT_VERSION, withChecksum, withoutChecksum } from '../manifest.js'
import { type BackupKey, type Keyring, SEAL_BYTES, seal, unseal } from './sealing.js'

// A manifest in a bucket is a line of text, the header and the body. docs/reference/backup-format.md specifies it.

const MAGIC = 'myelin-backup'
const UNSEALED = 'unsealed'
const FIRST_LINE = new RegExp(`^${MAGIC} (\\d{1,4}) (${UNSEALED}|[0-9a-f]{16}) (\\d{1,7})\\n`)
const FIRST_LINE_BYTES_MAX = 64
/** Enough for about 2,000 contexts with their erasure traces, or 10,000 without. */
const HEADER_BYTES_MAX = 1024 * 1024
/** What sealing or a checksum adds at most. */
const OVERHEAD_BYTES = 128

/** A backup in a bucket is refused because it is not sealed. A reader that has a backup key does not even parse it. */
export class UnsealedBackupError extends Error {
  constructor(directory: string) {
    super(
      `The backup in ${directory} is not sealed, so anyone who can write to the bucket may have made or changed it. To use it anyway, add --allow-unsealed or set myelin.backup.allow-unsealed=true`
    )
  }
}

/** Returns the content of a manifest's object. Without a key, it is only checksummed. */
export function encodeManifestObject(
  directory: string,
  key: BackupKey | undefined,
  header: BackupHeader,
  body: object
): Buffer {
  const headerJson = abridge(header)
  const headerBytes = key ? Buffer.byteLength(headerJson) + SEAL_BYTES : withChecksum(headerJson).length
  const parts: Buffer[] = [Buffer.from(`${MAGIC} ${FORMAT_VERSION} ${key?.id ?? UNSEALED} ${headerBytes}\n`)]
  for (const json of [headerJson, JSON.stringify(body)])
    parts.push(
      key
        ? seal(key.manifestKey, Buffer.from(json), contextOf(directory, Buffer.concat(parts)))
        : withChecksum(json)
    )
  return Buffer.concat(parts)
}

/** Leaves out the details that do not fit. */
function abridge(header: BackupHeader): string {
  const { traces: _, ...rest } = header
  const brief = { ...rest, gaps: header.gaps.slice(0, 100).map(({ context, cause }) => ({ context, cause })) }
  const briefest = { ...brief, contexts: [], removedContexts: header.removedContexts?.slice(0, 100) }
  return Iterator.from([header, brief, briefest])
    .map(each => JSON.stringify(each))
    .find(json => Buffer.byteLength(json) + OVERHEAD_BYTES <= HEADER_BYTES_MAX)!
}

/** Each part is bound to all that precedes it, and to the backup's name, so that none can be moved to another backup. */
function contextOf(directory: string, before: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${basename(directory)}\n`), before])
}

function unknownKeyError(keyId: string, { all }: Keyring): BackupFileError {
  return new BackupFileError(
    all.length === 0
      ? `is sealed with the key ${keyId}, but no backup key is set. Run the command in a node's directory, or set MYELIN_BACKUP_KEY`
      : `is sealed with the key ${keyId}, but only ${all.map(({ id }) => id).join(', ')} can be used here. Add it to myelin.backup.former-keys`
  )
}

/** A manifest's object, or the start of one. The methods throw a BackupFileError if a part is not authentic. */
export class ManifestObject {
  private constructor(
    private readonly directory: string,
    readonly key: BackupKey | undefined,
    private readonly headerStart: number,
    /** How many bytes `header` needs. */
    readonly headerEnd: number
  ) {}

  /** Reads the first line. Returns undefined for a manifest of format 1. Throws unless the keyring can authenticate or accept the rest. */
  static of(directory: string, start: Buffer, keyring: Keyring): ManifestObject | undefined {
    const text = start.toString('latin1', 0, FIRST_LINE_BYTES_MAX)
    const [line, format, keyId = UNSEALED, headerBytes] = FIRST_LINE.exec(text) ?? []
    if (line === undefined ? !/^[0-9a-f]{64}$/.test(text) : Number(headerBytes) > HEADER_BYTES_MAX)
      throw new BackupFileError('is not a manifest')
    if (Number(format) > FORMAT_VERSION)
      throw new BackupFileError(`has the format ${format}, which only a later release can read`)
    if (keyId === UNSEALED && keyring.all.length > 0 && !keyring.allowsUnsealed)
      throw new UnsealedBackupError(directory)
    const key = keyring.all.find(({ id }) => id === keyId)
    if (keyId !== UNSEALED && key === undefined) throw unknownKeyError(keyId, keyring)
    return line === undefined
      ? undefined
      : new ManifestObject(directory, key, line.length, line.length + Number(headerBytes))
  }

  get isSealed(): boolean {
    return this.key !== undefined
  }

  /** Returns the JSON of the header. */
  header(bytes: Buffer): Buffer {
    return this.#open(bytes, this.headerStart, this.headerEnd)
  }

  /** Returns the JSON of the body, from the whole object. */
  body(bytes: Buffer): Buffer {
    this.header(bytes)
    return this.#open(bytes, this.headerEnd, bytes.length)
  }

  #open(bytes: Buffer, start: number, end: number): Buffer {
    const { key, directory } = this
    const part = bytes.subarray(start, end)
    const json = key
      ? unseal(key.manifestKey, part, contextOf(directory, bytes.subarray(0, start)))
      : withoutChecksum(part)
    if (json !== undefined) return json
    throw new BackupFileError(
      key ? 'is not authentic: it was modified, or belongs to another backup' : 'does not match its checksum'
    )
  }
}
