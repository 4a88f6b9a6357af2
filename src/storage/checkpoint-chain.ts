import assert from 'node:assert'
import { crc32 } from 'node:zlib'
import type { KeyValueBatch, KeyValueStore } from './key-value-store.js'
import { REPLACE_NODE_ADVICE, RESTORE_ADVICE, StorageCorruptionError } from './storage-errors.js'

/** The newest checkpoint in the state store. */
export interface StoredCheckpoint {
  readonly number: number
  readonly payload: Buffer
}

export interface CheckpointChainOptions {
  /**
   * Maximum number of records to retain. Must exceed the number of batches in the engine's write-ahead log, so that the loss of any such
   * batch is detected. Default: 10,000.
   */
  readonly recordsMax?: number
}

/** A checkpoint record. The number is stored in the key, and the value is `u32 link, u32 payload checksum, u32 retained`. */
interface CheckpointRecord {
  readonly number: number
  /** Checksum of the previous record, or 0 in the first record. */
  readonly link: number
  readonly payloadChecksum: number
  /** Number of records in the store, including this record. Lets `open` detect that the oldest records have been lost. */
  readonly retained: number
}

const RECORDS_MAX = 10_000
const RECORD_BYTES = 12
const RECORD_KEY = 0
const PAYLOAD_KEY = 1

/**
 * Detects a store that opens cleanly but has lost a batch. Each checkpoint writes a numbered record that links to the previous record.
 * Records are never rewritten, because a rewrite could hide the loss of the batch that created the record. Only the payload of the newest
 * checkpoint is stored, and the newest record holds its checksum.
 *
 * The chain cannot detect the loss of the *most recent* batches. The journal detects that case, because it no longer has the entries that
 * those checkpoints covered.
 *
 * The key of a record is the prefix, a 0 byte and the u64 checkpoint number. The key of the payload is the prefix and a 1 byte.
 */
export class CheckpointChain {
  readonly #recordsMax: number
  #newest: CheckpointRecord | undefined
  #appended: CheckpointRecord | undefined
  #isOpen = false

  constructor(
    private readonly prefix: Buffer,
    options: CheckpointChainOptions = {}
  ) {
    this.#recordsMax = options.recordsMax ?? RECORDS_MAX
    assert(this.#recordsMax >= 1)
  }

  /**
   * Verifies the chain and returns the newest checkpoint, or undefined if none was ever written. Throws StorageCorruptionError if a record
   * is missing or does not link to its predecessor.
   */
  async open(store: KeyValueStore): Promise<StoredCheckpoint | undefined> {
    this.#newest = await this.#readRecords(store)
    this.#appended = undefined
    const payload = await this.#readPayload(store, this.#newest)
    this.#isOpen = true
    return this.#newest === undefined ? undefined : { number: this.#newest.number, payload }
  }

  /**
   * Adds the next checkpoint to `batch`, which holds the checkpoint's changes. The caller must write the batch and call `markWritten`
   * before the next `append`. If the write fails, the next `append` reuses the checkpoint number.
   */
  append(batch: KeyValueBatch, payload: Buffer): void {
    assert(this.#isOpen, 'the checkpoint chain must be opened before appending')
    const newest = this.#newest
    const number = (newest?.number ?? 0) + 1
    const existing = newest?.retained ?? 0
    const retained = Math.min(existing + 1, this.#recordsMax)
    const record = { number, link: linkTo(newest), payloadChecksum: crc32(payload), retained }
    for (let old = number - existing; old <= number - retained; old++) batch.delete(this.#key(old))
    batch.put(this.#key(number), encode(record))
    batch.put(this.#payloadKey(), payload)
    this.#appended = record
  }

  /** Advances the chain. Call this once the batch of the last `append` is durable. */
  markWritten(): void {
    if (this.#appended === undefined) return
    this.#newest = this.#appended
    this.#appended = undefined
  }

  async #readRecords(store: KeyValueStore): Promise<CheckpointRecord | undefined> {
    let previous: CheckpointRecord | undefined
    let count = 0
    const range = { gte: this.#key(0), lt: this.#key(Number.MAX_SAFE_INTEGER) }
    for await (const [key, value] of store.iterate(range)) {
      const record = decode(this.#numberOf(key), value)
      if (previous !== undefined) verifyFollows(previous, record)
      previous = record
      count++
    }
    if (previous !== undefined) verifyCount(previous, count)
    return previous
  }

  async #readPayload(store: KeyValueStore, newest: CheckpointRecord | undefined): Promise<Buffer> {
    const payload = await store.get(this.#payloadKey())
    if (newest === undefined) {
      if (payload === undefined) return Buffer.alloc(0)
      throw corruptionError('it has a checkpoint payload but no checkpoint record')
    }
    if (payload !== undefined && crc32(payload) === newest.payloadChecksum) return payload
    throw corruptionError(`the checkpoint payload does not match the newest checkpoint (${newest.number})`)
  }

  #key(number: number): Buffer {
    const key = Buffer.allocUnsafe(this.prefix.length + 9)
    this.prefix.copy(key)
    key.writeUInt8(RECORD_KEY, this.prefix.length)
    key.writeBigUInt64BE(BigInt(number), this.prefix.length + 1)
    return key
  }

  #numberOf(key: Buffer): number {
    return Number(key.readBigUInt64BE(this.prefix.length + 1))
  }

  #payloadKey(): Buffer {
    return Buffer.concat([this.prefix, Buffer.from([PAYLOAD_KEY])])
  }
}

function verifyFollows(previous: CheckpointRecord, record: CheckpointRecord): void {
  const missing = record.number - previous.number - 1
  if (missing === 1) throw corruptionError(`checkpoint ${previous.number + 1} is missing`)
  if (missing > 1)
    throw corruptionError(`checkpoints ${previous.number + 1} to ${record.number - 1} are missing`)
  if (record.link === linkTo(previous)) return
  throw corruptionError(`checkpoint ${record.number} does not follow checkpoint ${previous.number}`)
}

function verifyCount(newest: CheckpointRecord, count: number): void {
  if (count === newest.retained) return
  throw corruptionError(
    `expected ${newest.retained} checkpoints up to number ${newest.number}, but found ${count}`
  )
}

function linkTo(record: CheckpointRecord | undefined): number {
  return record === undefined ? 0 : crc32(encode(record), record.number % 0x1_0000_0000)
}

function encode(record: CheckpointRecord): Buffer {
  const bytes = Buffer.allocUnsafe(RECORD_BYTES)
  bytes.writeUInt32BE(record.link, 0)
  bytes.writeUInt32BE(record.payloadChecksum, 4)
  bytes.writeUInt32BE(record.retained, 8)
  return bytes
}

function decode(number: number, bytes: Buffer): CheckpointRecord {
  if (bytes.length !== RECORD_BYTES) throw corruptionError(`the record of checkpoint ${number} is malformed`)
  return {
    number,
    link: bytes.readUInt32BE(0),
    payloadChecksum: bytes.readUInt32BE(4),
    retained: bytes.readUInt32BE(8)
  }
}

function corruptionError(detail: string): StorageCorruptionError {
  return new StorageCorruptionError(
    `The state store in axoniq.axonserver.controldb-path is corrupt: ${detail}. Restore its directory from a backup taken together with the event segments and the journal. ${RESTORE_ADVICE}. ${REPLACE_NODE_ADVICE}`
  )
}
