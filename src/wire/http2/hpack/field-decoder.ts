import { ConnectionError, Http2ErrorCode } from '../protocol.js'
import { DynamicTable } from './dynamic-table.js'
import { HeaderField } from './header-field.js'
import { decodeHuffman } from './huffman.js'
import { STATIC_TABLE } from './static-table.js'

const EMPTY = Buffer.alloc(0)
/** Maximum number of continuation bytes in an integer. Anything longer exceeds every index, length and table size that we accept. */
const INTEGER_BYTES_MAX = 4

/** Decodes the HPACK header blocks of one connection, which must be passed in order (RFC 7541 §3 and §6). */
export class FieldDecoder {
  readonly table: DynamicTable
  #bytes: Buffer = EMPTY
  #at = 0
  #to = 0

  constructor(
    tableBytesMax: number,
    private readonly fieldsMax = 128
  ) {
    this.table = new DynamicTable(tableBytesMax)
  }

  /**
   * Decodes the block in the range [`from`, `to`) of `bytes`. Returns undefined if it has too many fields or exceeds `listBytesMax`. The
   * dynamic table is updated in either case, so that it stays in sync with the client's.
   */
  decode(bytes: Buffer, from: number, to: number, listBytesMax: number): HeaderField[] | undefined {
    this.#bytes = bytes
    this.#at = from
    this.#to = to
    this.#takeTableSizes()
    const fields: HeaderField[] = []
    let listBytes = 0
    let isTooLarge = false
    while (this.#at < to) {
      const field = this.#field()
      listBytes += field.size
      isTooLarge ||= listBytes > listBytesMax || fields.length === this.fieldsMax
      if (!isTooLarge) fields.push(field)
    }
    // Drop the reference to the large read buffer, because the connection may now be idle for a long time.
    this.#bytes = EMPTY
    return isTooLarge ? undefined : fields
  }

  /** Reads dynamic table size updates. At most two are allowed, and only at the start of a block (RFC 7541 §4.2). */
  #takeTableSizes(): void {
    for (let count = 0; this.#at < this.#to && this.#bytes[this.#at]! >> 5 === 1; count++) {
      const size = this.#integer(5)
      if (count === 2 || size > this.table.sizeLimit)
        throw compressionError('an invalid dynamic table size update')
      this.table.resize(size)
    }
  }

  #field(): HeaderField {
    const first = this.#bytes[this.#at]!
    if (first >= 0x80) return this.#entry(this.#integer(7))
    if (first >> 5 === 1) throw compressionError('a dynamic table size update after a field')
    const isIndexed = first >= 0x40
    const index = this.#integer(isIndexed ? 6 : 4)
    const name = index === 0 ? this.#string() : this.#entry(index).name
    const field = new HeaderField(name, this.#string())
    if (isIndexed) this.table.add(field)
    return field
  }

  #entry(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length ? STATIC_TABLE[index - 1] : this.table.at(index - STATIC_TABLE.length - 1)
    if (field === undefined) throw compressionError(`an invalid table index ${index}`)
    return field
  }

  /** Reads an integer with a prefix of `bits` bits (RFC 7541 §5.1). */
  #integer(bits: number): number {
    const mask = (1 << bits) - 1
    let value = this.#byte() & mask
    if (value < mask) return value
    for (let count = 0; count < INTEGER_BYTES_MAX; count++) {
      const byte = this.#byte()
      value += (byte & 0x7f) << (7 * count)
      if (byte < 0x80) return value
    }
    throw compressionError('an integer that is too large')
  }

  /** Reads a string literal (RFC 7541 §5.2). */
  #string(): string {
    const isHuffman = this.#at < this.#to && this.#bytes[this.#at]! >= 0x80
    const length = this.#integer(7)
    const from = this.#at
    const end = from + length
    if (end > this.#to) throw compressionError('a truncated string literal')
    this.#at = end
    const text = isHuffman ? decodeHuffman(this.#bytes, from, end) : this.#bytes.toString('latin1', from, end)
    if (text === undefined) throw compressionError('an invalid Huffman code')
    return text
  }

  #byte(): number {
    if (this.#at >= this.#to) throw compressionError('a truncated field')
    return this.#bytes[this.#at++]!
  }
}

/** A decoding error is a connection error, because the dynamic table may no longer match the client's (RFC 9113 §4.3). */
function compressionError(what: string): ConnectionError {
  return new ConnectionError(Http2ErrorCode.COMPRESSION_ERROR, `the header block contains ${what}`)
}
