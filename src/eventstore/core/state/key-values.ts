import type { KeyValueStore } from '../../../storage/index.js'
import { BUCKET_BYTES, decodeSortable, initialKeySpace } from './keys.js'

// The form in which a context's keys leave the state store: in a state transfer, a backup or a detached replica.

/** A key with its new value, which is undefined if the key is deleted. */
export type KeyChangeItem = readonly [key: Buffer, value: Buffer | undefined]

const ITEM_HEADER_BYTES = 8
/** Takes the place of the value's length in an item that deletes its key. */
const DELETED = 0xffff_ffff
const KEY_SPACE_BYTES = BUCKET_BYTES - 1
/** In a larger batch, each key costs RocksDB more time and memory. */
const IMPORT_BATCH_KEYS = 1000

/** Strips the key space from a key, which makes it a relative key. Relative keys sort in the same order as absolute keys. */
export function toRelativeKey(key: Buffer): Buffer {
  const relative = Buffer.allocUnsafe(key.length - KEY_SPACE_BYTES)
  relative[0] = key[0]!
  key.copy(relative, 1, BUCKET_BYTES)
  return relative
}

/** Returns the aggregate id in a relative key whose bucket is one aggregate. */
export function aggregateIdOf(relative: Buffer): string {
  return relative.toString('utf8', 3, 3 + relative.readUInt16BE(1))
}

/** Returns the token or sequence number with which a key ends. */
export function trailingNumberOf(key: Buffer): number {
  return decodeSortable(key, key.length - 8)
}

/** Builds a relative key from its kind and the bytes that follow the key space. */
export function relativeKey(kind: number, rest: Buffer): Buffer {
  return Buffer.concat([Buffer.of(kind), rest])
}

/** Inserts a key space into a relative key. This is the inverse of `toRelativeKey`. */
export function toAbsoluteKey(relative: Buffer, keySpace: number): Buffer {
  const key = Buffer.allocUnsafe(relative.length + KEY_SPACE_BYTES)
  key.set(relative, KEY_SPACE_BYTES)
  key[0] = relative.readUInt8(0)
  key.writeUInt32BE(keySpace, 1)
  return key
}

/** Encodes one key-value pair as `u32 key length, u32 value length, key, value`. */
export function encodeKeyValue(key: Buffer, value: Buffer): Buffer {
  const item = Buffer.allocUnsafe(ITEM_HEADER_BYTES + key.length + value.length)
  item.writeUInt32BE(key.length, 0)
  item.writeUInt32BE(value.length, 4)
  item.set(key, ITEM_HEADER_BYTES)
  item.set(value, ITEM_HEADER_BYTES + key.length)
  return item
}

/** Decodes a concatenation of `encodeKeyValue` results, as views into `items`. Throws a RangeError if the last pair is truncated. */
export function* decodeKeyValues(items: Buffer): Iterable<readonly [key: Buffer, value: Buffer]> {
  for (let offset = 0; offset < items.length;) {
    const keyEnd = offset + ITEM_HEADER_BYTES + items.readUInt32BE(offset)
    const end = keyEnd + items.readUInt32BE(offset + 4)
    if (end > items.length) throw new RangeError('A key-value pair extends beyond the end of its buffer')
    yield [items.subarray(offset + ITEM_HEADER_BYTES, keyEnd), items.subarray(keyEnd, end)]
    offset = end
  }
}

/** Like `encodeKeyValue`, but without a value, the item deletes its key. */
export function encodeKeyChange(key: Buffer, value: Buffer | undefined): Buffer {
  const item = encodeKeyValue(key, value ?? key.subarray(0, 0))
  if (value === undefined) item.writeUInt32BE(DELETED, 4)
  return item
}

/** Like `decodeKeyValues`, for the results of `encodeKeyChange`. */
export function* decodeKeyChanges(items: Buffer): Iterable<KeyChangeItem> {
  for (let offset = 0; offset < items.length;) {
    const keyEnd = offset + ITEM_HEADER_BYTES + items.readUInt32BE(offset)
    const end = itemEnd(items, offset)
    if (end > items.length) throw new RangeError('A key-value pair extends beyond the end of its buffer')
    const isDeleted = items.readUInt32BE(offset + 4) === DELETED
    yield [
      items.subarray(offset + ITEM_HEADER_BYTES, keyEnd),
      isDeleted ? undefined : items.subarray(keyEnd, end)
    ]
    offset = end
  }
}

/** Returns the length of the whole items at the start of `bytes`. */
export function wholeItemsLength(bytes: Buffer): number {
  let offset = 0
  while (offset + ITEM_HEADER_BYTES <= bytes.length && itemEnd(bytes, offset) <= bytes.length)
    offset = itemEnd(bytes, offset)
  return offset
}

function itemEnd(items: Buffer, offset: number): number {
  const valueBytes = items.readUInt32BE(offset + 4)
  return offset + ITEM_HEADER_BYTES + items.readUInt32BE(offset) + (valueBytes === DELETED ? 0 : valueBytes)
}

/** Applies items from `encodeKeyChange` to the state of a context that has never been opened. The next synced batch makes them durable. */
export async function importKeys(store: KeyValueStore, contextId: number, items: Buffer): Promise<void> {
  const keySpace = initialKeySpace(contextId)
  let batch = store.batch()
  let writing: Promise<void> | undefined
  for (const [key, value] of decodeKeyChanges(items)) {
    if (batch.length === IMPORT_BATCH_KEYS) {
      // The engine writes one batch in another thread while the next one is filled.
      await writing
      writing = batch.write({ sync: false })
      writing.catch(() => {})
      batch = store.batch()
    }
    if (value === undefined) batch.delete(toAbsoluteKey(key, keySpace))
    else batch.put(toAbsoluteKey(key, keySpace), value)
  }
  await writing
  await batch.write({ sync: false })
}
