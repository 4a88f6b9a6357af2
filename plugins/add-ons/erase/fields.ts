/** Parses the values of `--field`, and finds those fields in a JSON payload. */
import { isUtf8 } from 'node:buffer'
import { type Node, type ParseError, parseTree } from 'jsonc-parser'
import { UsageError } from '../../../src/cli/options.js'

/** One step of a path. Without a `name`, it selects all members or elements. */
interface Step {
  readonly name: string | undefined
  /** Whether the step applies at any depth, as in `$..email`. */
  readonly isDeep: boolean
}

/** The values to mask: `[TYPE:]PATH[=JSON]`. */
export interface Field {
  /** As the operator wrote it. */
  readonly text: string
  /** If set, the field exists only in events of this type. */
  readonly type: string | undefined
  readonly steps: readonly Step[]
  /** The JSON to store instead of the empty value of its type. */
  readonly replacement: Node | undefined
  readonly replacementText: string | undefined
}

const STEP = /(\.\.?)([^.[\]=*\s]+)|\['([^']*)'\]|\[(\d+)\]|\[\*\]/g
const FIELD = new RegExp(`^(?:(?<type>.+?):)??\\$(?<path>(?:${STEP.source})*)(?:=(?<json>.+))?$`, 's')

/** Throws if `text` is not a field. */
export function parseField(text: string): Field {
  const { type, path, json } = FIELD.exec(text)?.groups ?? {}
  if (path === undefined)
    throw new UsageError(
      `--field must be a path such as '$.email', not "${text}". Put it in single quotes, so that the shell leaves $ alone. The steps are .name, ..name (at any depth), ['name'], [0] and [*]`
    )
  const replacement = json === undefined ? undefined : parseJson(Buffer.from(json))
  if (json !== undefined && replacement === undefined)
    throw new UsageError(`The replacement in --field ${text} is not JSON. A string needs double quotes`)
  const steps = Array.from(path.matchAll(STEP), ([, dots, name, quoted, index]) => ({
    name: name ?? quoted ?? index,
    isDeep: dots === '..'
  }))
  return { text, type, steps, replacement, replacementText: json }
}

/** Parses strict JSON (RFC 8259) in UTF-8, or returns undefined. Unlike a parsed value, the tree has every occurrence of a duplicate name. */
export function parseJson(data: Buffer): Node | undefined {
  const errors: ParseError[] = []
  try {
    const root = isUtf8(data) ? parseTree(data.toString(), errors, { disallowComments: true }) : undefined
    return errors.length === 0 ? root : undefined
  } catch {
    // The parser is recursive, and the payload is nested too deeply.
    return undefined
  }
}

/** Returns the values that a path selects, except for nulls. */
export function select(root: Node, steps: readonly Step[]): Node[] {
  const descend = (nodes: Node[], { name, isDeep }: Step) =>
    (isDeep ? nodes.flatMap(withDescendants) : nodes)
      .flatMap(childrenOf)
      .filter(child => name === undefined || child.name === name)
      .map(({ node }) => node)
  return steps.reduce(descend, [root]).filter(({ type }) => type !== 'null')
}

/** Returns the members of an object, or the elements of an array with their indexes as names. */
export function childrenOf({ type, children = [] }: Node): { readonly name: string; readonly node: Node }[] {
  return children.map((child, i) =>
    type === 'array'
      ? { name: `${i}`, node: child }
      : { name: child.children![0]!.value, node: child.children![1]! }
  )
}

export function withDescendants(root: Node): Node[] {
  const nodes = [root]
  for (const parent of nodes) for (const { node } of childrenOf(parent)) nodes.push(node)
  return nodes
}
