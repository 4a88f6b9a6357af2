import assert from 'node:assert'
import { crc32 } from 'node:zlib'
import { type DeletionEvidence, isDeletionJustified, truncateEventFile } from '../../event-file-guard.js'
import { type FileSystem, withFile } from '../../file-system.js'
import type { SegmentSummary } from '../types.js'
import { readU64 } from './record-header.js'
import { TRAILER_BYTES } from './segment-footer.js'

/**
 * Size of a stub, the file that replaces an offloaded segment under the same name. No real segment is this short. The layout is
 * `"dropped\n", u64 firstToken, u64 nextToken, u32 dataLength, u32 fileLength, u32 recordsCrc, u32 version, u32 stub checksum`.
 */
export const STUB_BYTES = TRAILER_BYTES
const MAGIC = 'dropped\n'
const CRC_OFFSET = 40

/** Writes and fsyncs the stub for a segment, replacing any existing file. */
export async function writeStub(fs: FileSystem, path: string, summary: SegmentSummary): Promise<void> {
  await writeFileAndSync(fs, path, [encodeStub(summary)])
}

/**
 * Converts a segment file into a stub in place. Used when the disk has no space for another file. The stub is first written over the
 * trailer, because recovery reads only the end of a file.
 */
export async function shrinkToStub(
  fs: FileSystem,
  { path, summary }: { readonly path: string; readonly summary: SegmentSummary },
  evidence: DeletionEvidence
): Promise<void> {
  assert(
    isDeletionJustified(evidence, { kind: 'truncate', path, length: STUB_BYTES }),
    'the evidence must permit truncation before the file is overwritten'
  )
  await withFile(fs, path, 'write', async file => {
    for (const position of [summary.fileLength - STUB_BYTES, 0]) {
      await file.write([encodeStub(summary)], position)
      await file.sync()
    }
    await truncateEventFile(file, STUB_BYTES, evidence)
  })
}

function encodeStub(summary: SegmentSummary): Buffer {
  const stub = Buffer.alloc(STUB_BYTES)
  stub.write(MAGIC)
  stub.writeBigUInt64BE(BigInt(summary.segment), 8)
  stub.writeBigUInt64BE(BigInt(summary.nextToken), 16)
  stub.writeUInt32BE(summary.dataLength, 24)
  stub.writeUInt32BE(summary.fileLength, 28)
  stub.writeUInt32BE(summary.recordsCrc, 32)
  stub.writeUInt32BE(summary.version ?? 0, 36)
  stub.writeUInt32BE(crc32(stub.subarray(0, CRC_OFFSET)), CRC_OFFSET)
  return stub
}

/** Returns whether a file is a stub, and therefore contains no events. */
export async function isStubFile(fs: FileSystem, path: string): Promise<boolean> {
  return withFile(fs, path, 'read', async file => {
    const size = await file.size()
    const bytes = Buffer.alloc(Math.min(size, STUB_BYTES))
    await file.read(bytes, size - bytes.length)
    return decodeStub(bytes) !== undefined
  })
}

/** Decodes a stub from the last bytes of a file. Returns undefined if they are not a valid stub. */
export function decodeStub(bytes: Buffer): SegmentSummary | undefined {
  if (
    bytes.length !== STUB_BYTES ||
    bytes.indexOf(MAGIC) !== 0 ||
    bytes.readUInt32BE(CRC_OFFSET) !== crc32(bytes.subarray(0, CRC_OFFSET))
  )
    return undefined
  const version = bytes.readUInt32BE(36)
  return {
    segment: readU64(bytes, 8),
    nextToken: readU64(bytes, 16),
    dataLength: bytes.readUInt32BE(24),
    fileLength: bytes.readUInt32BE(28),
    recordsCrc: bytes.readUInt32BE(32),
    ...(version > 0 && { version })
  }
}

/** Creates or replaces a file. Fsyncs after each chunk, because one fsync of a whole segment would delay the journal's fsyncs. */
export async function writeFileAndSync(
  fs: FileSystem,
  path: string,
  chunks: AsyncIterable<Buffer> | readonly Buffer[]
): Promise<void> {
  if (await fs.exists(path)) await fs.remove(path)
  await withFile(fs, path, 'create', async file => {
    let position = 0
    for await (const chunk of chunks) {
      await file.write([chunk], position)
      await file.sync()
      position += chunk.length
    }
  })
}
