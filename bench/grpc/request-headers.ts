import { STATIC_TABLE } from '../../src/wire/http2/hpack/static-table.js'

export const HEADER_TABLE_BYTES = 4096
const FIELD_OVERHEAD_BYTES = 32
/** The largest index and string length that fit in one byte (RFC 7541 §5.1). */
const ONE_BYTE_MAX = 126

/**
 * Encodes the request headers of one connection. Like a gRPC library, it adds each field to the HPACK dynamic table once, so that later
 * requests need one byte per field. It never evicts a field, which limits a connection to about 30 different methods.
 */
export class RequestHeaders {
  /** The dynamic table, newest field first. */
  readonly #table: string[] = []
  #tableBytes = 0
  readonly #blocks = new Map<string, Buffer>()

  constructor(
    private readonly scheme: string,
    private readonly metadata: Readonly<Record<string, string>>
  ) {}

  /** Returns the header block for a method. Blocks must be sent in the order in which they were returned. */
  block(path: string): Buffer {
    const known = this.#blocks.get(path)
    if (known !== undefined) return known
    const fields = Object.entries({
      ':method': 'POST',
      ':scheme': this.scheme,
      ':path': path,
      ':authority': 'localhost',
      'content-type': 'application/grpc',
      te: 'trailers',
      // The server treats Node.js clients specially; see `mayBeNodeJsClient`.
      'user-agent': 'grpc-bench',
      ...this.metadata
    })
    const sizeBefore = this.#table.length
    const block = Buffer.from(fields.flatMap(([name, value]) => this.#field(name, value)))
    if (this.#table.length === sizeBefore) this.#blocks.set(path, block)
    else this.#blocks.clear()
    return block
  }

  #field(name: string, value: string): number[] {
    const index = this.#table.indexOf(`${name} ${value}`)
    if (index >= 0) return [0x80 | (STATIC_TABLE.length + 1 + index)]
    this.#table.unshift(`${name} ${value}`)
    this.#tableBytes += name.length + value.length + FIELD_OVERHEAD_BYTES
    if (this.#tableBytes > HEADER_TABLE_BYTES || STATIC_TABLE.length + this.#table.length > ONE_BYTE_MAX)
      throw new Error('too many different request headers on one connection; open another')
    return [0x40, ...literal(name), ...literal(value)]
  }
}

function literal(text: string): number[] {
  if (text.length > ONE_BYTE_MAX) throw new Error(`a header is longer than ${ONE_BYTE_MAX} bytes: ${text}`)
  return [text.length, ...Buffer.from(text, 'latin1')]
}
