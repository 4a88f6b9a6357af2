/**
 * Lookup tables for computing the CRC-32 (IEEE, as in `zlib.crc32`) of a few bytes. Creating a view and calling the native function costs
 * 80–150 ns regardless of length. For the short headers of records and frames, slicing-by-8 in JavaScript is ten times faster.
 */
const TABLES = makeTables()

/** Updates a CRC-32 with the eight bytes at `offset`. */
export function crc32Of8Bytes(crc: number, bytes: Uint8Array, offset: number): number {
  const state = ~crc
  return ~(
    TABLES[1792 + ((state ^ bytes[offset]!) & 0xff)]! ^
    TABLES[1536 + (((state >>> 8) ^ bytes[offset + 1]!) & 0xff)]! ^
    TABLES[1280 + (((state >>> 16) ^ bytes[offset + 2]!) & 0xff)]! ^
    TABLES[1024 + (((state >>> 24) ^ bytes[offset + 3]!) & 0xff)]! ^
    TABLES[768 + bytes[offset + 4]!]! ^
    TABLES[512 + bytes[offset + 5]!]! ^
    TABLES[256 + bytes[offset + 6]!]! ^
    TABLES[bytes[offset + 7]!]!
  )
}

/** Updates a CRC-32 with the four bytes at `offset`. */
export function crc32Of4Bytes(crc: number, bytes: Uint8Array, offset: number): number {
  const state = ~crc
  return ~(
    TABLES[768 + ((state ^ bytes[offset]!) & 0xff)]! ^
    TABLES[512 + (((state >>> 8) ^ bytes[offset + 1]!) & 0xff)]! ^
    TABLES[256 + (((state >>> 16) ^ bytes[offset + 2]!) & 0xff)]! ^
    TABLES[((state >>> 24) ^ bytes[offset + 3]!) & 0xff]!
  )
}

/** Table n holds the effect of a byte that is followed by n more bytes. */
function makeTables(): Int32Array {
  const tables = new Int32Array(8 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
    tables[byte] = crc
  }
  for (let i = 256; i < tables.length; i++) {
    const before = tables[i - 256]!
    tables[i] = (before >>> 8) ^ tables[before & 0xff]!
  }
  return tables
}
