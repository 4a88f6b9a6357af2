import { crc32 } from 'node:zlib'

const CHECKSUM_BYTES = 4

/**
 * Returns the value followed by a checksum over key and value. Two of the three engines return blocks without verifying them, so a caller
 * could otherwise receive a corrupt value.
 */
export function appendChecksum(key: Buffer, value: Buffer): Buffer {
  const stored = Buffer.allocUnsafe(value.length + CHECKSUM_BYTES)
  value.copy(stored)
  stored.writeUInt32BE(checksum(key, value), value.length)
  return stored
}

/** Verifies and strips the checksum of a stored value. Returns undefined if it does not match the key and value. */
export function stripChecksum(key: Buffer, stored: Buffer): Buffer | undefined {
  const length = stored.length - CHECKSUM_BYTES
  if (length < 0) return undefined
  const value = stored.subarray(0, length)
  return checksum(key, value) === stored.readUInt32BE(length) ? value : undefined
}

function checksum(key: Buffer, value: Buffer): number {
  return crc32(value, crc32(key))
}
