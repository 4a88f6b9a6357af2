import { STATIC_TABLE } from '../../../wire/http2/frames.js'
import { CLIENT_VERSION } from '../../version.js'
import type { Headers } from '../transport.js'

/** The size of the HPACK dynamic table, unless SETTINGS change it (RFC 9113 §6.5.2). */
export const TABLE_BYTES = 4096
/** What each field counts beyond its name and value (RFC 7541 §4.1). */
const FIELD_OVERHEAD_BYTES = 32
/** The leading bits that tell the kinds of entry in an HPACK header block apart (RFC 7541 §6). */
const Prefix = { indexed: 0x80, added: 0x40, literal: 0x00, tableSize: 0x20 } as const
/** It must satisfy `mayBeNodeJsClient`, because a proxy such as HAProxy passes it on, and half-closes a call that we have reset. */
const USER_AGENT = `myelin-client/${CLIENT_VERSION}`

/**
 * Encodes the request headers of one connection (RFC 7541). It adds fields to the dynamic table for as long as they fit, and never evicts
 * one. So a method's header block soon stops changing, and is then encoded and decoded only once.
 */
export class RequestHeaders {
  /** For each field in the dynamic table, how many were added before it. */
  readonly #ordinals = new Map<string, number>()
  #freeBytes = TABLE_BYTES
  #table: 'used' | 'toBeEmptied' | 'unused' = 'used'
  /** The blocks of `#headers` that consist only of references, by path. */
  readonly #blocks = new Map<string, Buffer>()
  #headers: Headers | undefined

  constructor(
    private readonly scheme: string,
    private readonly authority: string
  ) {}

  /** Applies SETTINGS_HEADER_TABLE_SIZE. Hardly any server lowers it, so the encoder then simply does without the table. */
  limitTable(bytes: number): void {
    if (bytes >= TABLE_BYTES || this.#table !== 'used') return
    this.#table = 'toBeEmptied'
    this.#freeBytes = 0
    this.#ordinals.clear()
    this.#blocks.clear()
  }

  /** Returns the header block of a call. Blocks must be sent in the order in which they were returned. */
  encode(path: string, headers: Headers): Buffer {
    if (headers !== this.#headers) this.#blocks.clear()
    this.#headers = headers
    return this.#blocks.get(path) ?? this.#encodeAnew(path, headers)
  }

  #encodeAnew(path: string, headers: Headers): Buffer {
    const fields = Object.entries({
      ':method': 'POST',
      ':scheme': this.scheme,
      ':authority': this.authority,
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      'user-agent': USER_AGENT,
      ...headers
    })
    let block = this.#table === 'toBeEmptied' ? encodeInteger(Prefix.tableSize, 5, 0) : ''
    if (this.#table === 'toBeEmptied') this.#table = 'unused'
    const countBefore = this.#ordinals.size
    for (const [name, value] of fields) block += this.#encodeField(name, value)
    const bytes = Buffer.from(block, 'latin1')
    // A new field shifts the indexes of all others. Only a path in the table is kept, which bounds the number of blocks.
    if (this.#ordinals.size > countBefore) this.#blocks.clear()
    else if (this.#ordinals.has(`:path ${path}`)) this.#blocks.set(path, bytes)
    return bytes
  }

  /** Returns the representation of a field, with one character for each byte. */
  #encodeField(name: string, value: string): string {
    const key = `${name} ${value}`
    const ordinal = this.#ordinals.get(key)
    if (ordinal !== undefined)
      return encodeInteger(Prefix.indexed, 7, STATIC_TABLE.length + this.#ordinals.size - ordinal)
    const bytes = name.length + value.length + FIELD_OVERHEAD_BYTES
    // Large tokens, which also change, must leave room for the paths.
    const fits = bytes <= this.#freeBytes / 2
    if (fits) {
      this.#ordinals.set(key, this.#ordinals.size)
      this.#freeBytes -= bytes
    }
    return (
      String.fromCharCode(fits ? Prefix.added : Prefix.literal) + encodeString(name) + encodeString(value)
    )
  }
}

/** RFC 7541 §5.2, without Huffman coding. */
function encodeString(text: string): string {
  return encodeInteger(0, 7, text.length) + text
}

/** RFC 7541 §5.1. The value starts in the low `bits` of the first byte. */
function encodeInteger(prefix: number, bits: number, value: number): string {
  const max = 2 ** bits - 1
  if (value < max) return String.fromCharCode(prefix | value)
  const bytes = [prefix | max]
  let rest = value - max
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  return String.fromCharCode(...bytes, rest)
}
