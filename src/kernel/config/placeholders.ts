/** The text that replaces a `${name}`. */
export interface PlaceholderValue {
  readonly text: string
  /** Whether the text is secret and must not appear in messages. */
  readonly secret: boolean
}

export interface PlaceholderResolver {
  /** Returns the explicitly set value of `name`, if any. `chain` holds the names being expanded, outermost first. */
  set(name: string, chain: readonly string[]): PlaceholderValue | undefined
  /** Returns the built-in default of a property. It applies only if the property is unset and the placeholder specifies no default. */
  builtIn(name: string): string | undefined
}

export interface ExpansionResult extends PlaceholderValue {
  /** Names that have no value. Their placeholders are left unchanged. */
  readonly unresolved: readonly string[]
}

export class PlaceholderError extends Error {
  override readonly name = 'PlaceholderError'
}

const DEPTH_MAX = 32
const LENGTH_MAX = 64 * 1024

/** Expands `${name}` and `${name:default}`. The name and the default may themselves contain placeholders. */
export function expandPlaceholders(
  value: string,
  resolver: PlaceholderResolver,
  chain: readonly string[] = []
): ExpansionResult {
  return new Expander(resolver, chain).expand(value)
}

class Expander {
  readonly #unresolved: string[] = []
  #secret = false

  constructor(
    private readonly resolver: PlaceholderResolver,
    private readonly chain: readonly string[]
  ) {}

  expand(value: string): ExpansionResult {
    const text = this.#replaceAll(value, 0)
    return { text, secret: this.#secret, unresolved: this.#unresolved }
  }

  #replaceAll(value: string, depth: number): string {
    if (!value.includes('${')) return value
    if (depth > DEPTH_MAX)
      throw new PlaceholderError(`placeholders are nested more than ${DEPTH_MAX} levels deep`)
    let text = ''
    let position = 0
    for (;;) {
      const start = value.indexOf('${', position)
      const end = start < 0 ? -1 : closingBrace(value, start + 2)
      if (end < 0) break
      text += value.slice(position, start) + this.#replaceOne(value.slice(start + 2, end), depth + 1)
      if (text.length > LENGTH_MAX)
        throw new PlaceholderError(`placeholders expand to more than ${LENGTH_MAX} characters`)
      position = end + 1
    }
    return text + value.slice(position)
  }

  #replaceOne(inside: string, depth: number): string {
    const colon = separator(inside)
    const name = this.#replaceAll(colon < 0 ? inside : inside.slice(0, colon), depth)
    const found = this.resolver.set(name, this.chain)
    if (found !== undefined) {
      this.#secret ||= found.secret
      return found.text
    }
    if (colon >= 0) return this.#replaceAll(inside.slice(colon + 1), depth)
    const builtIn = this.resolver.builtIn(name)
    if (builtIn !== undefined) return builtIn
    this.#unresolved.push(name)
    return `\${${name}}`
  }
}

function closingBrace(value: string, from: number): number {
  let depth = 0
  for (let i = from; i < value.length; i++) {
    if (value.startsWith('${', i)) depth++
    else if (value[i] === '}' && depth-- === 0) return i
  }
  return -1
}

/** Returns the index of the first colon outside nested placeholders, or -1. */
function separator(inside: string): number {
  let depth = 0
  for (let i = 0; i < inside.length; i++) {
    if (inside.startsWith('${', i)) depth++
    else if (inside[i] === '}' && depth > 0) depth--
    else if (inside[i] === ':' && depth === 0) return i
  }
  return -1
}
