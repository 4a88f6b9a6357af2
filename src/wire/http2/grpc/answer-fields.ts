import type { GrpcStatus } from '../../grpc-status.js'
import { type FieldBlock, literalFields, literalText, type PeerTable } from '../hpack/peer-table.js'

/**
 * The header fields of answers. All successful calls have the same two fields. The first answer on a connection adds them to the
 * client's HPACK table, and later answers refer to them with one byte each. Nothing else is ever added to that table.
 */
const CONTENT_TYPE = ['content-type', 'application/grpc'] as const
const STATUS_OK = ['grpc-status', '0'] as const

/** `:status` 200 has the index 8, `content-type` 31; the client's own table begins at 62 (RFC 7541 appendix A and 2.3.3). */
const HTTP_OK = 0x88
const CONTENT_TYPE_INDEX = 31
const FIRST_INDEX = 62

const PLAIN_HEADERS = Buffer.concat([Buffer.of(HTTP_OK), literalFields([CONTENT_TYPE])])
const PLAIN_TRAILERS = literalFields([STATUS_OK])
const FIRST_HEADERS = Buffer.concat([
  Buffer.of(HTTP_OK, 0x40 | CONTENT_TYPE_INDEX),
  literalText(CONTENT_TYPE[1])
])
const FIRST_TRAILERS = Buffer.concat([Buffer.of(0x40), ...STATUS_OK.map(literalText)])
/** The headers by the number of fields that we have added to the table. The newest field has the lowest index. */
const KNOWN_HEADERS = [
  FIRST_HEADERS,
  Buffer.of(HTTP_OK, 0x80 | FIRST_INDEX),
  Buffer.of(HTTP_OK, 0x80 | (FIRST_INDEX + 1))
]
const KNOWN_TRAILERS = Buffer.of(0x80 | FIRST_INDEX)

/** Begins an answer. */
export const answerHeaders: FieldBlock = (table: PeerTable) => {
  if (!table.isUsed) return PLAIN_HEADERS
  const block = KNOWN_HEADERS[table.added]!
  if (table.added === 0) table.added = 1
  return block
}

/** Ends an answer with OK. It always follows `answerHeaders`, so the table has at least one field. */
export const okTrailers: FieldBlock = (table: PeerTable) => {
  if (!table.isUsed) return PLAIN_TRAILERS
  if (table.added === 2) return KNOWN_TRAILERS
  table.added = 2
  return FIRST_TRAILERS
}

/** Clients take 8 KiB of trailers by default, and one character may become nine bytes. */
const DESCRIPTION_CHARACTERS_MAX = 700

/** Ends an answer with an error. `isWhole`: no headers were sent before, so these fields are the whole answer. */
export function failureFields(
  status: GrpcStatus,
  description: string,
  errorCode: string | undefined,
  isWhole: boolean
): Buffer {
  const fields: [string, string][] = [
    ['grpc-status', `${status}`],
    ['grpc-message', percentEncoded(description.slice(0, DESCRIPTION_CHARACTERS_MAX))]
  ]
  if (errorCode !== undefined) fields.push(['axoniq-errorcode', errorCode])
  const block = literalFields(fields)
  return isWhole ? Buffer.concat([PLAIN_HEADERS, block]) : block
}

/** An answer of HTTP, for requests that are not gRPC. Index 8 of the static table is `:status`. */
export function httpStatus(status: number): Buffer {
  return Buffer.concat([Buffer.of(8), literalText(`${status}`)])
}

/** Header values may not begin or end with a space (RFC 9113 8.2.1). The rest follows "Responses" in "gRPC over HTTP2". */
function percentEncoded(text: string): string {
  return text.replace(/[^ -$&-~]+|^ | $/gu, part => {
    const hex = Buffer.from(part).toString('hex').toUpperCase()
    return hex.replace(/../g, '%$&')
  })
}
