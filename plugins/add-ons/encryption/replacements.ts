import { type JsonNode, PayloadError, parseJsonTree } from './json-tree.js'
import { type Path, parseField, type Rule, WILDCARD } from './rules.js'

/** One member of the property `replacements`. */
interface Replacement {
  readonly type: string
  /** The path as the operator wrote it. */
  readonly field: string
  readonly path: Path
  readonly json: Buffer
}

const EXAMPLE = '{"Joined:$.email": "unknown"}'

/** What readers get in place of shredded fields. */
export class Replacements {
  readonly #all: Replacement[] = []
  /** The literals that say nothing about a person: the default and masked values, and those that are part of a replacement. */
  readonly #blanks = new Set<unknown>([null, '', 0, false])

  /** Parses the property `replacements`. Throws if it is invalid. */
  constructor(property: string, rules: ReadonlyMap<string, readonly Rule[]>) {
    const { text, root } = tryParse(Buffer.from(property || '{}')) ?? {}
    if (root?.kind !== 'object') throw new Error(`replacements must be a JSON object, such as ${EXAMPLE}`)
    for (const node of root.children) {
      const parsed = parseField(node.name!)
      // Emptying `fields` is the way to stop encrypting, and must not change what readers get.
      if (
        !parsed ||
        !(rules.size === 0 || rules.get(parsed.type)?.some(({ text }) => text.field === parsed.field))
      )
        throw new Error(
          `"${node.name}" in replacements must be the TYPE:FIELD of an item in fields, as in ${EXAMPLE}`
        )
      if (this.has(parsed.type, parsed.field)) throw new Error(`"${node.name}" occurs twice in replacements`)
      this.#all.push({ ...parsed, json: Buffer.from(text!.slice(node.start, node.end)) })
      for (const literal of literalsOf(node)) this.#blanks.add(literal)
    }
  }

  has(type: string, field: string): boolean {
    return this.#all.some(one => one.type === type && one.field === field)
  }

  /**
   * Returns whether a JSON value consists only of what an application may have been given for a shredded field. It need not equal the
   * field's own replacement, because applications serialize in their own way, and copy values between fields.
   */
  isPlaceholder(json: string): boolean {
    return literalsOf(parseJsonTree(Buffer.from(json)).root).every(literal => this.#blanks.has(literal))
  }

  /** Returns the replacement of each encrypted field of a stored payload, in order. The result may be shorter, and have gaps. */
  select(type: string, data: Buffer, marker: string): (Buffer | undefined)[] {
    const visit = (node: JsonNode, depth: number, candidates: Replacement[]): (Buffer | undefined)[] => {
      if (typeof node.value === 'string' && node.value.startsWith(`${marker}:`))
        return [candidates.find(({ path }) => path.length === depth)?.json]
      return node.children.flatMap(child =>
        visit(
          child,
          depth + 1,
          candidates.filter(({ path }) => path[depth] === WILDCARD || path[depth] === child.name)
        )
      )
    }
    const own = this.#all.filter(one => one.type === type)
    const tree = own.length > 0 ? tryParse(data) : undefined
    return tree === undefined ? [] : visit(tree.root, 0, own)
  }
}

function literalsOf({ kind, value, children }: JsonNode): unknown[] {
  return kind === 'literal' ? [value] : children.flatMap(literalsOf)
}

function tryParse(data: Buffer) {
  try {
    return parseJsonTree(data)
  } catch (error) {
    if (error instanceof PayloadError) return undefined
    throw error
  }
}
