import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { JournalOptions } from './journal-options.js'

const FILE_BYTES = 8

type IdentityOptions = Pick<JournalOptions, 'fs' | 'directory' | 'newIdentity' | 'log'>

/**
 * Returns the journal's identity, and creates one if necessary. Returns 0 if `newIdentity` is not set. The identity is a random number that
 * distinguishes this journal from an empty replacement, which would lack the entries that this node has acknowledged. The identity is made
 * durable before the node acknowledges anything.
 *
 * The identity file contains `u32 number, u32 checksum`. The journal files hold a second copy of the number, passed as `recorded`, so the
 * identity survives the loss of the identity file.
 */
export async function loadOrCreateIdentity(options: IdentityOptions, recorded: number): Promise<number> {
  const { fs, directory, newIdentity, log } = options
  if (newIdentity === undefined) return 0
  const path = join(directory, 'identity')
  const known = (await fs.exists(path)) ? await read(fs, path) : undefined
  if (known !== undefined && (recorded === 0 || known === recorded)) return known
  if (recorded !== 0)
    log.warn(
      { file: path },
      'journal identity file is missing or invalid; restoring it from the journal files'
    )
  const identity = recorded === 0 ? newIdentity() : recorded
  await fs.remove(path)
  const file = await fs.open(path, 'create')
  await file.write([encode(identity)], 0)
  await file.sync()
  await file.close()
  await fs.syncDirectory(directory)
  return identity
}

/** Returns undefined if the file is truncated or corrupt. */
async function read(fs: JournalOptions['fs'], path: string): Promise<number | undefined> {
  const file = await fs.open(path, 'read')
  const bytes = Buffer.alloc(FILE_BYTES)
  await file.read(bytes, 0)
  await file.close()
  const identity = bytes.readUInt32BE(0)
  return identity !== 0 && bytes.equals(encode(identity)) ? identity : undefined
}

function encode(identity: number): Buffer {
  const bytes = Buffer.alloc(FILE_BYTES)
  bytes.writeUInt32BE(identity, 0)
  bytes.writeUInt32BE(crc32(bytes.subarray(0, 4)), 4)
  return bytes
}
