/** The default SETTINGS_HEADER_TABLE_SIZE (RFC 9113 §6.5.2). */
const DEFAULT_TABLE_BYTES = 4096

/** A dynamic table size update to 0, which tells the client that the table is no longer used (RFC 7541 §6.3). */
const SIZE_UPDATE_TO_ZERO = Buffer.of(0x20)
const EMPTY = Buffer.alloc(0)

/**
 * Tracks the HPACK dynamic table for response headers. The table is used only while the client allows at least the default size. Once the
 * client sets a smaller limit, all fields are sent as literals.
 */
export class EncoderTable {
  /** Number of entries added to the table. */
  added = 0
  #isUsed = true
  #prefix = EMPTY

  get isUsed(): boolean {
    return this.#isUsed
  }

  /** Applies the client's SETTINGS_HEADER_TABLE_SIZE. */
  limit(bytes: number): void {
    if (bytes >= DEFAULT_TABLE_BYTES || !this.#isUsed) return
    this.#isUsed = false
    this.#prefix = SIZE_UPDATE_TO_ZERO
  }

  /** Returns and clears the pending table size update, which must start the next header block (RFC 7541 §4.2). */
  takePrefix(): Buffer {
    const prefix = this.#prefix
    this.#prefix = EMPTY
    return prefix
  }
}

/** An encoded header block. If the encoding depends on the state of the table, this is a function that is called at send time. */
export type FieldBlock = Buffer | ((table: EncoderTable) => Buffer)

/** Encodes fields as literals without indexing or Huffman coding (RFC 7541 §6.2.2). Names must be lowercase. */
export function encodeLiteralFields(fields: Iterable<readonly [string, string]>): Buffer {
  const buffers: Buffer[] = []
  for (const [name, value] of fields)
    buffers.push(Buffer.of(0), encodeStringLiteral(name), encodeStringLiteral(value))
  return Buffer.concat(buffers)
}

/** Encodes a string literal without Huffman coding (RFC 7541 §5.2; §5.1 for the length). */
export function encodeStringLiteral(text: string): Buffer {
  const bytes = Buffer.from(text, 'latin1')
  const length: number[] = []
  let rest = bytes.length
  if (rest < 0x7f) length.push(rest)
  else {
    length.push(0x7f)
    for (rest -= 0x7f; rest >= 0x80; rest >>= 7) length.push((rest & 0x7f) | 0x80)
    length.push(rest)
  }
  return Buffer.concat([Buffer.from(length), bytes])
}
