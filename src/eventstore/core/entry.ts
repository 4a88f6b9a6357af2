import assert from 'node:assert'

const FORMAT = 1
/** A format byte above this is that of format 1, plus an epoch. Such entries need feature version 5. */
const FORMAT_WITH_EPOCH = 128
/** The epoch of an entry that is valid whatever the context's plugins are. */
export const ANY_EPOCH = 127
export const ENTRY_HEADER_BYTES = 12

/**
 * The header of every log entry for a context: `u8 kind, u8 format, u32 context, u48 storedAtMs`. Each kind belongs to one feature, which
 * defines the format of the body. Entries do not contain the tokens of their events, because `apply` assigns the tokens.
 */
export interface EntryHeader {
  readonly kind: number
  readonly contextId: number
  readonly storedAtMs: number
  /** For an entry with a client's events or snapshots, the epoch of the `InterceptorFence` under which they were intercepted. Default: 0. */
  readonly epoch?: number
}

export function encodeEntry(header: EntryHeader, ...body: readonly Buffer[]): Buffer {
  const head = Buffer.allocUnsafe(ENTRY_HEADER_BYTES)
  writeEntryHeader(header, head)
  return Buffer.concat([head, ...body])
}

export function writeEntryHeader(header: EntryHeader, target: Buffer): void {
  target.writeUInt8(header.kind, 0)
  target.writeUInt8(header.epoch ? FORMAT_WITH_EPOCH + header.epoch : FORMAT, 1)
  target.writeUInt32BE(header.contextId, 2)
  target.writeUIntBE(header.storedAtMs, 6, 6)
}

export function decodeEntryHeader(data: Buffer): EntryHeader {
  const format = data.readUInt8(1)
  if (format !== FORMAT && format <= FORMAT_WITH_EPOCH)
    assert.fail(
      `log entry has format ${format}, but this version supports only format ${FORMAT}: it was written by a newer version, so upgrade this node`
    )
  const epoch = format === FORMAT ? 0 : format - FORMAT_WITH_EPOCH
  return {
    kind: data.readUInt8(0),
    contextId: data.readUInt32BE(2),
    storedAtMs: data.readUIntBE(6, 6),
    epoch
  }
}

export function entryBody(data: Buffer): Buffer {
  return data.subarray(ENTRY_HEADER_BYTES)
}
