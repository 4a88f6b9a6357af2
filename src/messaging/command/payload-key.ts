import { createScanner } from 'jsonc-parser'

/** Bounds the time that one command takes on the main thread. A string counts as one token, however long it is. */
const TOKENS_MAX = 100_000

/**
 * Returns the string or number at a path of member names in a JSON text, or undefined if there is none. A number is returned as it was
 * written, because Java's long values do not survive `JSON.parse`. The wrappers of Jackson's default typing are transparent.
 */
export function payloadKey(json: string, path: readonly string[]): string | undefined {
  const tokens = new Tokens(json)
  let first = tokens.nextValue()
  for (const name of path) {
    if (first !== '{' || !tokens.findMember(name)) return undefined
    first = tokens.nextValue()
  }
  return /["\d-]/.test(first) && tokens.isValid ? tokens.value : undefined
}

/** Reads JSON without building a tree. Each token is represented by its first character, and the end by ''. */
class Tokens {
  readonly #scanner
  #count = 0

  constructor(private readonly json: string) {
    this.#scanner = createScanner(json, true)
  }

  get value(): string {
    return this.#scanner.getTokenValue()
  }

  get isValid(): boolean {
    return this.#scanner.getTokenError() === 0
  }

  /** Advances to the next value, or to the one inside a wrapper such as `["java.util.UUID", VALUE]`. */
  nextValue(): string {
    const first = this.#next()
    if (first !== '[') return first
    const isWrapper = this.#next() === '"' && this.value.includes('.') && this.#next() === ','
    return isWrapper ? this.#next() : ''
  }

  /** Advances from the start of an object to just before the value of one of its members. */
  findMember(name: string): boolean {
    for (let depth = 1; depth > 0;) {
      let token = this.#next()
      if (depth === 1 && token === '"' && this.value === name) {
        token = this.#next()
        if (token === ':') return true
      }
      if (token === '') break
      if (token === '{' || token === '[') depth++
      else if (token === '}' || token === ']') depth--
    }
    return false
  }

  #next(): string {
    if (++this.#count > TOKENS_MAX) return ''
    this.#scanner.scan()
    return this.json.charAt(this.#scanner.getTokenOffset())
  }
}
