import { hash } from 'node:crypto'

/** Stands for a string in a `Map`. A digest is a bigint, so that no string can be mistaken for one. */
export type MapKey = string | bigint

/** V8 hashes longer strings by their length alone, so a `Map` would compare such a key with every other key of that length. */
const HASHED_LENGTH_MAX = 16_383
/** A transaction has at most this many long aggregate ids (see `append-limits.ts`), and looks them up for each of its events. */
const RECENT_MAX = 4
let recent: readonly { readonly text: string; readonly digest: bigint }[] = []

/** Returns the key under which a `Map` finds `text` in constant time: the text itself or, if it is very long, its SHA-256 digest. */
export function mapKey(text: string): MapKey {
  return text.length <= HASHED_LENGTH_MAX ? text : digestOf(text)
}

function digestOf(text: string): bigint {
  const known = recent.find(entry => entry.text === text)
  if (known !== undefined) return known.digest
  const digest = BigInt(`0x${hash('sha256', text)}`)
  recent = [...recent, { text, digest }].slice(-RECENT_MAX)
  return digest
}

/** Returns the number of characters that a key retains. */
export function retainedLength(key: MapKey): number {
  return typeof key === 'string' ? key.length : 0
}
