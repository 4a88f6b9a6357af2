/** Reads the JSON that Jackson writes, with offsets, because what the import does not convert must stay byte for byte. */
import { type Node, type ParseError, parseTree } from 'jsonc-parser'

export type { Node as JsonNode }

/** A qualified class name by Java's conventions, or the name of an array class. */
const CLASS_NAME = /^(?:(?:[a-z_]\w*\.)+[A-Z][\w$]*|\[+(?:[BCDFIJSZ]|L[\w.$]+;))$/

export function parseJson(json: string): Node {
  const errors: ParseError[] = []
  const root = parseTree(json, errors, { disallowComments: true })
  if (root === undefined || errors.length > 0) throw new Error('it is not valid JSON')
  return root
}

export function sourceOf(json: string, { offset, length }: Node): string {
  return json.slice(offset, offset + length)
}

/** Returns the members of an object, or none for anything else. */
export function membersOf({ type, children = [] }: Node): [string, Node][] {
  return type === 'object' ? children.map(({ children: [key, value] = [] }) => [key!.value, value!]) : []
}

export function isClassName(text: unknown): text is string {
  return typeof text === 'string' && CLASS_NAME.test(text)
}

/** Splits `["java.lang.Long",2]`, in which default typing wraps a value. Returns undefined for anything else. */
export function unwrap({ type, children = [] }: Node): { className: string; value: Node } | undefined {
  const className = children[0]?.value
  return type === 'array' && children.length === 2 && isClassName(className)
    ? { className, value: children[1]! }
    : undefined
}
