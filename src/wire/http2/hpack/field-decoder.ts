import { ConnectionError, ErrorCode } from '../protocol.js'
import { DynamicTable } from './dynamic-table.js'
import { HeaderField } from './header-field.js'
import { decodeHuffman } from './huffman.js'
import { STATIC_TABLE } from './static-table.js'

const NOTHING = Buffer.alloc(0)
/** The most bytes of a number after its first one. Larger numbers exceed every index, length and table size that we accept. */
const NUMBER_BYTES_MAX = 4

/** Decodes the header blocks of one connection, in their order (RFC 7541 3 and 6). */
export class FieldDecoder {
  readonly table: DynamicTable
  #bytes: Buffer = NOTHING
  #at = 0
  #to = 0

  constructor(
    tableBytesMax: number,
    private readonly fieldsMax = 128
  ) {
    this.table = new DynamicTable(tableBytesMax)
  }

  /**
   * The fields in `bytes` from `from` to `to`; undefined if they are too many or larger than `listBytesMax`. The table is updated in
   * both cases, so that it stays equal to the client's.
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
    // Releases the read buffer, which is large: the connection may now be idle for long.
    this.#bytes = NOTHING
    return isTooLarge ? undefined : fields
  }

  /** RFC 7541 4.2: the table size changes only at the beginning of a block, at most twice (to the smallest and to the last size). */
  #takeTableSizes(): void {
    for (let count = 0; this.#at < this.#to && this.#bytes[this.#at]! >> 5 === 1; count++) {
      const size = this.#number(5)
      if (count === 2 || size > this.table.sizeLimit)
        throw compressionError('a change of the table size that is not allowed')
      this.table.resize(size)
    }
  }

  #field(): HeaderField {
    const first = this.#bytes[this.#at]!
    if (first >= 0x80) return this.#entry(this.#number(7))
    if (first >> 5 === 1) throw compressionError('a change of the table size after a field')
    const isRemembered = first >= 0x40
    const index = this.#number(isRemembered ? 6 : 4)
    const name = index === 0 ? this.#string() : this.#entry(index).name
    const field = new HeaderField(name, this.#string())
    if (isRemembered) this.table.add(field)
    return field
  }

  #entry(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length ? STATIC_TABLE[index - 1] : this.table.at(index - STATIC_TABLE.length - 1)
    if (field === undefined) throw compressionError(`there is no field with the index ${index}`)
    return field
  }

  /** Reads a number that begins in the lowest `bits` bits of the next byte (RFC 7541 5.1). */
  #number(bits: number): number {
    const mask = (1 << bits) - 1
    let value = this.#byte() & mask
    if (value < mask) return value
    for (let count = 0; count < NUMBER_BYTES_MAX; count++) {
      const byte = this.#byte()
      value += (byte & 0x7f) << (7 * count)
      if (byte < 0x80) return value
    }
    throw compressionError('a number that is too large')
  }

  /** RFC 7541 5.2. */
  #string(): string {
    const isHuffman = this.#at < this.#to && this.#bytes[this.#at]! >= 0x80
    const length = this.#number(7)
    const from = this.#at
    const end = from + length
    if (end > this.#to) throw compressionError('a text that goes beyond its block')
    this.#at = end
    const text = isHuffman ? decodeHuffman(this.#bytes, from, end) : this.#bytes.toString('latin1', from, end)
    if (text === undefined) throw compressionError('a text whose Huffman code is wrong')
    return text
  }

  #byte(): number {
    if (this.#at >= this.#to) throw compressionError('a block that ends too early')
    return this.#bytes[this.#at++]!
  }
}

/** Our table may now differ from the client's, so the connection has to end (RFC 9113 4.3). */
function compressionError(what: string): ConnectionError {
  return new ConnectionError(ErrorCode.COMPRESSION_ERROR, `the headers have ${what}`)
}
