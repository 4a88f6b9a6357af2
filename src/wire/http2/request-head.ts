import type { HeaderField } from './hpack/header-field.js'

/** The validated header fields of a request. Requests with identical fields can share one instance. */
export class RequestHead {
  /** Size of the header list, counted as for SETTINGS_MAX_HEADER_LIST_SIZE (RFC 9113 §6.5.2). */
  readonly bytes: number
  /** Value of the `content-length` header, or -1 if it is absent. */
  readonly contentLength: number
  /** A slot in which the request handler caches whatever it derives from the fields. */
  derived: unknown

  private constructor(
    readonly method: string,
    readonly path: string,
    /** The fields, excluding pseudo-headers. */
    readonly fields: readonly HeaderField[]
  ) {
    this.bytes = fields.reduce((sum, { size }) => sum + size, path.length)
    this.contentLength = Number(this.get('content-length') ?? -1)
  }

  /** Validates the fields. Returns undefined if the request is malformed (RFC 9113 §8.2 and §8.3). */
  static of(fields: readonly HeaderField[]): RequestHead | undefined {
    let method: string | undefined
    let path: string | undefined
    let scheme: string | undefined
    let authority: string | undefined
    let at = 0
    for (; at < fields.length; at++) {
      const { isPseudo, isWellFormed, name, value } = fields[at]!
      if (!isPseudo) break
      if (!isWellFormed) return undefined
      if (name === ':method' && method === undefined) method = value
      else if (name === ':path' && path === undefined) path = value
      else if (name === ':scheme' && scheme === undefined) scheme = value
      else if (name === ':authority' && authority === undefined) authority = value
      else return undefined
    }
    const regular = fields.slice(at)
    if (!areValidRegularFields(regular) || !method) return undefined
    // A CONNECT request has neither a scheme nor a path (RFC 9113 §8.5). It is well-formed, although no handler serves it.
    if (method !== 'CONNECT' && !(scheme && path)) return undefined
    return new RequestHead(method, path ?? '', regular)
  }

  /** Returns the first value of a header. `name` must be lowercase. */
  get(name: string): string | undefined {
    for (const field of this.fields) if (field.name === name) return field.value
    return undefined
  }
}

/** Returns whether all fields are well-formed and none is a pseudo-header, as required for regular headers and trailers. */
export function areValidRegularFields(fields: readonly HeaderField[]): boolean {
  for (const field of fields) if (field.isPseudo || !field.isWellFormed) return false
  return true
}
