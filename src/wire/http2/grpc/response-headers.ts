import type { GrpcStatus } from '../../grpc-status.js'
import {
  type EncoderTable,
  encodeLiteralFields,
  encodeStringLiteral,
  type FieldBlock
} from '../hpack/encoder-table.js'

/**
 * Precomputed response headers and trailers. Every successful call sends the two fields below. The first response on a connection adds them
 * to the client's HPACK dynamic table, and later responses reference each with a single byte. Nothing else is ever added to that table.
 */
const CONTENT_TYPE = ['content-type', 'application/grpc'] as const
const STATUS_OK = ['grpc-status', '0'] as const

/** `:status: 200` is static index 8 and `content-type` is 31; dynamic indexes start at 62 (RFC 7541 Appendix A and §2.3.3). */
const HTTP_OK = 0x88
const CONTENT_TYPE_INDEX = 31
const FIRST_DYNAMIC_INDEX = 62

const PLAIN_HEADERS = Buffer.concat([Buffer.of(HTTP_OK), encodeLiteralFields([CONTENT_TYPE])])
const PLAIN_TRAILERS = encodeLiteralFields([STATUS_OK])
const FIRST_HEADERS = Buffer.concat([
  Buffer.of(HTTP_OK, 0x40 | CONTENT_TYPE_INDEX),
  encodeStringLiteral(CONTENT_TYPE[1])
])
const FIRST_TRAILERS = Buffer.concat([Buffer.of(0x40), ...STATUS_OK.map(encodeStringLiteral)])
/** Response headers. Element n is used when the dynamic table has n entries, because each new entry shifts the older HPACK indexes. */
const INDEXED_HEADERS = [
  FIRST_HEADERS,
  Buffer.of(HTTP_OK, 0x80 | FIRST_DYNAMIC_INDEX),
  Buffer.of(HTTP_OK, 0x80 | (FIRST_DYNAMIC_INDEX + 1))
]
const INDEXED_TRAILERS = Buffer.of(0x80 | FIRST_DYNAMIC_INDEX)

/** The header block that starts a response ("Response-Headers" in gRPC over HTTP2). */
export const responseHeaders: FieldBlock = (table: EncoderTable) => {
  if (!table.isUsed) return PLAIN_HEADERS
  const block = INDEXED_HEADERS[table.added]!
  if (table.added === 0) table.added = 1
  return block
}

/** The trailers of a successful response. They always follow `responseHeaders`, so the table already has at least one entry. */
export const okTrailers: FieldBlock = (table: EncoderTable) => {
  if (!table.isUsed) return PLAIN_TRAILERS
  if (table.added === 2) return INDEXED_TRAILERS
  table.added = 2
  return FIRST_TRAILERS
}

/** Clients accept 8 KiB of trailers by default, and a percent-encoded character takes up to nine bytes. */
const DESCRIPTION_CHARACTERS_MAX = 700

/** Encodes the trailers of a failed call. Set `isTrailersOnly` if no headers have been sent ("Trailers-Only" in gRPC over HTTP2). */
export function errorTrailers(
  status: GrpcStatus,
  description: string,
  errorCode: string | undefined,
  isTrailersOnly: boolean
): Buffer {
  const fields: [string, string][] = [
    ['grpc-status', `${status}`],
    ['grpc-message', percentEncoded(description.slice(0, DESCRIPTION_CHARACTERS_MAX))]
  ]
  if (errorCode !== undefined) fields.push(['axoniq-errorcode', errorCode])
  const block = encodeLiteralFields(fields)
  return isTrailersOnly ? Buffer.concat([PLAIN_HEADERS, block]) : block
}

/** Encodes a plain HTTP status for a request that is not gRPC. Static index 8 supplies the name `:status`. */
export function httpStatusHeaders(status: number): Buffer {
  return Buffer.concat([Buffer.of(8), encodeStringLiteral(`${status}`)])
}

/** Percent-encodes a status message (gRPC over HTTP2, "Responses"). A leading or trailing space is encoded too (RFC 9113 §8.2.1). */
function percentEncoded(text: string): string {
  return text.replace(/[^ -$&-~]+|^ | $/gu, run => {
    const hex = Buffer.from(run).toString('hex').toUpperCase()
    return hex.replace(/../g, '%$&')
  })
}
