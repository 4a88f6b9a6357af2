import type { MemberId, Term } from '../core/index.js'

/** The header that opens a state transfer. It holds the envelope of the corresponding snapshot message (MsgSnap, Raft §7). */
export interface TransferHeader {
  readonly group: number
  readonly from: MemberId
  readonly to: MemberId
  readonly term: Term
}

const MAGIC = 0x53746131
const HEADER_BYTES = 24

export function encodeTransferHeader({ group, from, to, term }: TransferHeader): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES)
  bytes.writeUInt32BE(MAGIC, 0)
  bytes.writeUInt32BE(group, 4)
  bytes.writeUInt32BE(from, 8)
  bytes.writeUInt32BE(to, 12)
  bytes.writeBigUInt64BE(BigInt(term), 16)
  return bytes
}

/** Decodes a stream's header. Returns undefined if the stream is not a state transfer. */
export function decodeTransferHeader(bytes: Buffer): TransferHeader | undefined {
  if (bytes.length !== HEADER_BYTES || bytes.readUInt32BE(0) !== MAGIC) return undefined
  return {
    group: bytes.readUInt32BE(4),
    from: bytes.readUInt32BE(8),
    to: bytes.readUInt32BE(12),
    term: Number(bytes.readBigUInt64BE(16))
  }
}
