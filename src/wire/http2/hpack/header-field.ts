/** Added to the length of name and value for the size of an entry (RFC 7541 4.1). */
const OVERHEAD_BYTES = 32

/** RFC 9113 8.2.1: no capitals, spaces, control characters, colons, or characters beyond ASCII. */
const WELL_FORMED_NAME = /^[!-9;-@[-~]+$/
const WELL_FORMED_VALUE = /^(?![ \t])[^\0\r\n]*(?<![ \t])$/
/** RFC 9113 8.2.2: headers that concern an HTTP/1 connection are not allowed. */
const OF_CONNECTION = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade'
])

/** One header field. It is checked only when it is created, because requests reuse the fields of a table. */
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
      !OF_CONNECTION.has(name) &&
      (name !== 'te' || value === 'trailers')
  }

  /** As tables and SETTINGS_MAX_HEADER_LIST_SIZE count it (RFC 7541 4.1). */
  get size(): number {
    return this.name.length + this.value.length + OVERHEAD_BYTES
  }
}
