import { crc32 } from 'node:zlib'

/**
 * Finds the clients' events in arbitrary bytes, without using the production readers or knowing the file type. Segments, the journal and
 * preserved logs all frame an event as `u32 length, u32 crc32, bytes`, and every event starts with its identifier.
 */

const FRAME_HEADER_BYTES = 8
const CRC_SEED = 0x4d79656c
/** Maximum number of bytes before the identifier in any stored form of an event. An interceptor moves the tags there. */
const PREFIX_BYTES_MAX = 64
const IDENTIFIER = /event#(\d+)#/g
const SECRET = /secret#(\d+)[A-Z]/g

export function identifierOf(id: number): string {
  return `event#${id}#`
}

/**
 * Returns the event content that erasure must remove. It ends with a check letter, so that a bit flip cannot turn it into another event's.
 */
export function secretOf(id: number): string {
  return `secret#${id}${String.fromCharCode(65 + (id % 23))}`
}

export interface Frame {
  readonly id: number
  readonly from: number
  readonly to: number
}

/** Returns the event frames whose checksums are valid. */
export function intactFrames(bytes: Buffer): Frame[] {
  const frames: Frame[] = []
  for (const { index, 1: id } of bytes.toString('latin1').matchAll(IDENTIFIER)) {
    for (let start = index; start >= Math.max(FRAME_HEADER_BYTES, index - PREFIX_BYTES_MAX); start--) {
      const from = start - FRAME_HEADER_BYTES
      const to = start + bytes.readUInt32BE(from)
      if (to <= index || to > bytes.length) continue
      if (crc32(bytes.subarray(start, to), CRC_SEED) !== bytes.readUInt32BE(from + 4)) continue
      frames.push({ id: Number(id), from, to })
      break
    }
  }
  return frames
}

/** Returns the id of an event in any encoding. */
export function idIn(event: Buffer): number | undefined {
  const [match] = event.toString('latin1').matchAll(IDENTIFIER)
  return match && Number(match[1])
}

/** Returns the ids of the events whose original content appears in these bytes, whether or not their frames are intact. */
export function secretsIn(bytes: Buffer): number[] {
  const matches = [...bytes.toString('latin1').matchAll(SECRET)]
  return matches.flatMap(([secret, id]) => (secret === secretOf(Number(id)) ? Number(id) : []))
}
