import { isUtf8 } from 'node:buffer'
import { visit } from 'jsonc-parser'

/** A JSON value and its position in the text. Unlike a parsed value, it has every occurrence of a duplicate name. */
export interface JsonNode {
  readonly kind: 'object' | 'array' | 'literal'
  /** The member name, if the parent is an object. */
  readonly name: string | undefined
  readonly value: unknown
  readonly children: JsonNode[]
  readonly start: number
  end: number
}

/** Says why a payload cannot be encrypted, without quoting it. */
export class PayloadError extends Error {}

/** The parser is recursive, and blocks the event loop. */
const DEPTH_MAX = 256
const VALUES_MAX = 200_000

/** Parses strict JSON (RFC 8259) in UTF-8. Encoding `text` yields `data` again. Throws a `PayloadError`. */
export function parseJsonTree(data: Buffer): { text: string; root: JsonNode } {
  if (!isUtf8(data)) throw new PayloadError('its payload is not JSON in UTF-8')
  const text = data.toString()
  const open: JsonNode[] = []
  let root: JsonNode | undefined
  let name: string | undefined
  let count = 0
  const add = (kind: JsonNode['kind'], start: number, length: number, value?: unknown) => {
    if (++count > VALUES_MAX) throw new PayloadError(`its payload has more than ${VALUES_MAX} JSON values`)
    const node = { kind, name, value, children: [], start, end: start + length }
    open.at(-1)?.children.push(node)
    root ??= node
    name = undefined
    if (kind !== 'literal' && open.push(node) > DEPTH_MAX)
      throw new PayloadError(`its payload is nested more than ${DEPTH_MAX} levels deep`)
  }
  const close = (offset: number) => {
    open.pop()!.end = offset + 1
  }
  visit(
    text,
    {
      onObjectBegin: offset => add('object', offset, 0),
      onArrayBegin: offset => add('array', offset, 0),
      onLiteralValue: (value, offset, length) => add('literal', offset, length, value),
      onObjectProperty(property) {
        name = property
      },
      onObjectEnd: close,
      onArrayEnd: close,
      onError(_code, offset) {
        throw new PayloadError(`its payload is not JSON (syntax error at offset ${offset})`)
      }
    },
    { disallowComments: true }
  )
  return { text, root: root! }
}
