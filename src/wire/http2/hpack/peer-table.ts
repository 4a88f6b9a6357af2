/** The default of SETTINGS_HEADER_TABLE_SIZE (RFC 9113 6.5.2). */
const FIRST_BYTES = 4096

/** Tells the client that we no longer use the table: its size becomes 0 (RFC 7541 6.3). */
const EMPTIED = Buffer.of(0x20)
const NOTHING = Buffer.alloc(0)

/**
 * The client's HPACK table for our answers. We use it only while it has at least the default size; once the client makes it smaller,
 * all fields are sent as literals.
 */
export class PeerTable {
  /** Fields that we have added. */
  added = 0
  #isUsed = true
  #prefix = NOTHING

  get isUsed(): boolean {
    return this.#isUsed
  }

  /** The client has announced another SETTINGS_HEADER_TABLE_SIZE. */
  limit(bytes: number): void {
    if (bytes >= FIRST_BYTES || !this.#isUsed) return
    this.#isUsed = false
    this.#prefix = EMPTIED
  }

  /** What the next block has to begin with (RFC 7541 4.2). */
  takePrefix(): Buffer {
    const prefix = this.#prefix
    this.#prefix = NOTHING
    return prefix
  }
}

/** The encoded fields of a HEADERS frame, or a function that encodes them when they are sent, because that depends on the table. */
export type FieldBlock = Buffer | ((table: PeerTable) => Buffer)

/** Encodes fields as literals that are not added to a table, without Huffman coding (RFC 7541 6.2.2). Names are in lower case. */
export function literalFields(fields: Iterable<readonly [string, string]>): Buffer {
  const parts: Buffer[] = []
  for (const [name, value] of fields) parts.push(Buffer.of(0), literalText(name), literalText(value))
  return Buffer.concat(parts)
}

/** RFC 7541 5.2, and 5.1 for the length. */
export function literalText(text: string): Buffer {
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
