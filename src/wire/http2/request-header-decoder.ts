import { HeaderBlockCache } from './header-block-cache.js'
import { FieldDecoder } from './hpack/field-decoder.js'
import type { HeaderField } from './hpack/header-field.js'
import type { Http2Limits } from './limits.js'
import { areValidRegularFields, RequestHead } from './request-head.js'

/** The default SETTINGS_HEADER_TABLE_SIZE, which this server does not change. */
export const HPACK_TABLE_BYTES_MAX = 4096

/** The result of decoding a header block: request headers, trailers, or the reason why the block is unacceptable. */
export type DecodedHeaders = RequestHead | 'trailers' | 'malformed' | 'tooLarge'

/** Decodes and classifies the header blocks of a connection, in order of arrival. */
export class RequestHeaderDecoder {
  readonly #decoder: FieldDecoder
  readonly #cache = new HeaderBlockCache()

  constructor(private readonly limits: Http2Limits) {
    this.#decoder = new FieldDecoder(HPACK_TABLE_BYTES_MAX, limits.headerFieldsMax)
  }

  read(bytes: Buffer, from: number, to: number): DecodedHeaders {
    const { table } = this.#decoder
    const { version } = table
    const cached = this.#cache.find(bytes, from, to, version)
    if (cached !== undefined) return cached
    const fields = this.#decoder.decode(bytes, from, to, this.limits.headerBytesMax)
    if (fields === undefined) return 'tooLarge'
    const headers = classifyFields(fields)
    if (typeof headers !== 'string' && version === table.version)
      this.#cache.add(bytes, from, to, version, headers)
    return headers
  }
}

function classifyFields(fields: readonly HeaderField[]): DecodedHeaders {
  if (fields[0]?.isPseudo) return RequestHead.of(fields) ?? 'malformed'
  return areValidRegularFields(fields) ? 'trailers' : 'malformed'
}
