import { crc32 } from 'node:zlib'

const SEAL_BYTES = 4

/**
 * Returns the value followed by a checksum over key and value. Two of the three engines return blocks without verifying them, so a caller
 * could otherwise receive a corrupt value.
 */
export function sealValue(key: Buffer, value: Buffer): Buffer {
  const sealed = Buffer.allocUnsafe(value.length + SEAL_BYTES)
  value.copy(sealed)
  sealed.writeUInt32BE(checksum(key, value), value.length)
  return sealed
}

/** Verifies and strips the checksum of a stored value. Returns undefined if it does not match the key and value. */
export function openValue(key: Buffer, sealed: Buffer): Buffer | undefined {
  const length = sealed.length - SEAL_BYTES
  if (length < 0) return undefined
  const value = sealed.subarray(0, length)
  return checksum(key, value) === sealed.readUInt32BE(length) ? value : undefined
}

function checksum(key: Buffer, value: Buffer): number {
  return crc32(value, crc32(key))
}
