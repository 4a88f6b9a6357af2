/** Reads JSON payloads, including the type information that Jackson adds to them. */
import { type JSONVisitor, type Node, type ParseError, parseTree, visit } from 'jsonc-parser'
import {
  DEPTH_MAX,
  type Edit,
  JAVA_CLASS,
  type Literal,
  type Member,
  type Span,
  type Value
} from './payload.js'

/** The other forms of a Java type id: an array class, a generic class, and a name relative to the base class. */
const TYPE_ID = /^(\[+([BCDFIJSZ]|L[\w.$]+;)|([a-z_]\w*\.)+[A-Z][\w$]*<[\w.$,<> ]+>|(\.\w+)*\.[A-Z][\w$]*)$/
/** Beside another string, `mary.Smith` is data. */
const QUALIFIED_CLASS = /^(\[|kotlin\.|\w+\.\w+\.)/
const COLLECTION_CLASS =
  /^(java\.util|kotlin\.collections|com\.google\.common\.collect)\..*(List|Set|Map|Queue|Deque|Collection)/
const JSON_START = /^\s*([[{"\d-]|true|false|null)/

/** Parses strict JSON (RFC 8259), or returns undefined. */
export function parseJson(text: string): Value | undefined {
  // The parser goes on after an error, so it would scan megabytes of another format to their end.
  if (!JSON_START.test(text)) return undefined
  const errors: ParseError[] = []
  try {
    const root = parseTree(text, errors, { disallowComments: true })
    return root === undefined || errors.length > 0 ? undefined : toValue(text, root, 0)
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}

/**
 * Returns whether a string, a number or a member's name passes the test, in constant memory. Unlike `parseJson`, it does not look through
 * type ids, so they are tested too, and a path has only the last name. Returns undefined if none passes, and `parseJson` might refuse the
 * text.
 */
export function someJsonLiteral(text: string, test: (literal: Literal) => boolean): boolean | undefined {
  if (!JSON_START.test(text)) return undefined
  /** The last name on the path of each open object or array. */
  const names: Member['name'][] = []
  let [isFound, isTooDeep] = [false, false]
  const open = () => {
    isTooDeep ||= names.length >= DEPTH_MAX
    names.push(names.at(-1) ?? 0)
  }
  const close = () => void names.pop()
  const visitor: JSONVisitor = {
    onObjectBegin: open,
    onArrayBegin: open,
    onObjectEnd: close,
    onArrayEnd: close,
    onObjectProperty(name) {
      if (!isTypeId(name)) names[names.length - 1] = name
      isFound ||= test({ path: [name], value: name, isString: true, isName: true })
    },
    onLiteralValue(parsed: unknown, start, length) {
      if (typeof parsed !== 'string' && typeof parsed !== 'number') return
      const isString = typeof parsed === 'string'
      const value = isString ? parsed : text.slice(start, start + length)
      isFound ||= test({ path: names.slice(-1), value, isString })
    },
    onError() {
      throw new SyntaxError('The payload is not JSON')
    }
  }
  try {
    visit(text, visitor, { disallowComments: true })
    return isFound || (isTooDeep ? undefined : false)
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof RangeError) return isFound || undefined
    throw error
  }
}

function toValue(source: string, outer: Node, depth: number): Value {
  if (depth > DEPTH_MAX) throw new RangeError('The payload is nested too deeply')
  const { node, className } = unwrap(outer)
  const children = node.children ?? []
  const span = spanOf(node)
  const members = children.map((child, index): Member => {
    if (node.type === 'array') return { name: index, value: toValue(source, child, depth + 1) }
    const [key, value] = child.children!.map(part => toValue(source, part, depth + 1))
    return { name: key!.text, key: key!, value: value! }
  })
  const declared = className ?? members.find(({ name }) => name === '@class')?.value.text ?? ''
  const kind = node.type as Value['kind']
  return {
    ...span,
    kind,
    members,
    text:
      kind === 'string'
        ? node.value
        : kind === 'number' || kind === 'boolean'
          ? source.slice(span.start, span.end)
          : '',
    isCollection: COLLECTION_CLASS.test(declared),
    write: text => ({ ...span, text: kind === 'string' ? JSON.stringify(text) : text }),
    remove: removed =>
      declared.includes('Singleton') ? undefined : removeChildren(children, i => removed.has(members[i]!)),
    replace({ json, value }) {
      if (value.kind !== kind && value.kind !== 'null') return undefined
      const hasOwnWrapper = value.end - value.start < json.trim().length
      return [{ ...(hasOwnWrapper || value.kind === 'null' ? spanOf(outer) : span), text: json }]
    }
  }
}

/** Looks through `["java.util.ArrayList", […]]` and `{"com.acme.Card": {…}}`. */
function unwrap(node: Node): { readonly node: Node; readonly className?: string } {
  const { type, children = [] } = node
  const pair = type === 'object' && children.length === 1 ? children[0]!.children! : children
  const [id, inner] = pair
  if (pair.length !== 2 || id!.type !== 'string') return { node }
  const isCertain =
    inner!.type === 'object' ||
    (type === 'array' && inner!.type !== 'string') ||
    QUALIFIED_CLASS.test(id!.value)
  return isTypeId(id!.value) && isCertain ? { node: inner!, className: id!.value } : { node }
}

function isTypeId(text: string): boolean {
  return JAVA_CLASS.test(text) || TYPE_ID.test(text)
}

/** Each child goes with the comma after it, or with the one before it if no later child stays. */
function removeChildren(children: readonly Node[], isRemoved: (index: number) => boolean): Edit[] {
  const lastKept = children.findLastIndex((_, i) => !isRemoved(i))
  return children.flatMap((child, i) => {
    if (!isRemoved(i)) return []
    if (i < lastKept) return { start: child.offset, end: children[i + 1]!.offset, text: '' }
    return { start: i === 0 ? child.offset : spanOf(children[i - 1]!).end, end: spanOf(child).end, text: '' }
  })
}

function spanOf({ offset, length }: Node): Span {
  return { start: offset, end: offset + length }
}
