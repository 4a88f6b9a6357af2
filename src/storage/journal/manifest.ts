import type { WriteAddress } from './record-format.js'

/** Version of the journal's on-disk format. Recovery rejects any other version. */
export const JOURNAL_FORMAT = 2

/** Identifies the newest record of a group by its checksum. */
export interface ManifestItem {
  readonly group: number
  readonly checksum: number
}

/**
 * The first record of each write. It lists records that must precede the write. Recovery uses the list to determine which groups have lost
 * a record, even if those groups have written nothing since.
 */
export interface Manifest {
  readonly format: number
  readonly previous: WriteAddress
  /** Whether `items` covers all groups. Otherwise it covers only the groups in the previous write. */
  readonly isComplete: boolean
  readonly items: readonly ManifestItem[]
}

const HEADER_BYTES = 10
const ITEM_BYTES = 8

/** Encodes a manifest as `u8 format, u8 complete, u32 serial, u32 offset`, followed by `u32 group, u32 checksum` for each item. */
export function encodeManifest(
  previous: WriteAddress,
  isComplete: boolean,
  items: readonly ManifestItem[]
): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + items.length * ITEM_BYTES)
  bytes[0] = JOURNAL_FORMAT
  bytes[1] = isComplete ? 1 : 0
  bytes.writeUInt32BE(previous.serial, 2)
  bytes.writeUInt32BE(previous.offset, 6)
  for (let i = 0; i < items.length; i++) {
    bytes.writeUInt32BE(items[i]!.group, HEADER_BYTES + i * ITEM_BYTES)
    bytes.writeUInt32BE(items[i]!.checksum, HEADER_BYTES + i * ITEM_BYTES + 4)
  }
  return bytes
}

/** Decodes a manifest. For an unsupported format, only `format` is meaningful. Malformed bytes are reported as format 0. */
export function decodeManifest(body: Buffer): Manifest {
  const format =
    body.length < HEADER_BYTES || body.length % ITEM_BYTES !== HEADER_BYTES % ITEM_BYTES ? 0 : body[0]!
  if (format !== JOURNAL_FORMAT)
    return { format, previous: { serial: 0, offset: 0 }, isComplete: false, items: [] }
  const items: ManifestItem[] = []
  for (let at = HEADER_BYTES; at < body.length; at += ITEM_BYTES) {
    items.push({ group: body.readUInt32BE(at), checksum: body.readUInt32BE(at + 4) })
  }
  const previous = { serial: body.readUInt32BE(2), offset: body.readUInt32BE(6) }
  return { format, previous, isComplete: body[1] === 1, items }
}
