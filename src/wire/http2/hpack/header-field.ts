/** Per-entry overhead that is added to the lengths of the name and the value (RFC 7541 §4.1). */
const OVERHEAD_BYTES = 32

/** Field names must not contain uppercase letters, spaces, control characters, colons or non-ASCII characters (RFC 9113 §8.2.1). */
const WELL_FORMED_NAME = /^[!-9;-@[-~]+$/
const WELL_FORMED_VALUE = /^(?![ \t])[^\0\r\n]*(?<![ \t])$/
/** Connection-specific header fields, which HTTP/2 forbids (RFC 9113 §8.2.2). */
const CONNECTION_SPECIFIC = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade'
])

/** One header field. It is validated once, on construction, because requests reuse the fields in the HPACK tables. */
export class HeaderField {
  readonly isPseudo: boolean
  readonly isWellFormed: boolean

  constructor(
    readonly name: string,
    readonly value: string
  ) {
    this.isPseudo = name.charCodeAt(0) === 58
    this.isWellFormed =
      WELL_FORMED_NAME.test(this.isPseudo ? name.slice(1) : name) &&
      WELL_FORMED_VALUE.test(value) &&
      !CONNECTION_SPECIFIC.has(name) &&
      (name !== 'te' || value === 'trailers')
  }

  /** The size that counts toward the dynamic table and SETTINGS_MAX_HEADER_LIST_SIZE (RFC 7541 §4.1). */
  get size(): number {
    return this.name.length + this.value.length + OVERHEAD_BYTES
  }
}
