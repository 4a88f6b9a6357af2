import { isUtf8 } from 'node:buffer'

/** A number or a literal name (RFC 8259 §3 and §6). */
const SCALAR = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y
/** Part of a string's content (RFC 8259 §7). The repetition is limited, because each one takes space on the engine's stack. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: a string must not contain them
const CHARACTERS = /(?:[^"\\\x00-\x1f]+|\\["\\/bfnrt]|\\u[\da-fA-F]{4}){1,1000}/y

/** Returns whether `JSON.parse` would accept the bytes, without building the value, which can take twenty times their size. */
export function isJson(bytes: Buffer): boolean {
  if (!isUtf8(bytes)) return false
  const scanner = new Scanner(bytes.toString('latin1'))
  /** For each open object 1, and for each open array 0. */
  const isObject = new Uint8Array(bytes.length)
  let depth = 0
  for (;;) {
    if (depth > 0 && isObject[depth - 1] && !(scanner.string() && scanner.take(':'))) return false
    const opensObject = scanner.take('{')
    if (opensObject || scanner.take('[')) {
      if (!scanner.take(opensObject ? '}' : ']')) {
        isObject[depth++] = Number(opensObject)
        continue
      }
    } else if (!scanner.scalar()) return false
    while (depth > 0 && scanner.take(isObject[depth - 1] ? '}' : ']')) depth--
    if (depth === 0) return scanner.peek() === undefined
    if (!scanner.take(',')) return false
  }
}

/** Each method skips whitespace, and returns whether it has found its token. */
class Scanner {
  #at = 0

  constructor(private readonly text: string) {}

  peek(): string | undefined {
    let next = this.text[this.#at]
    while (next === ' ' || next === '\n' || next === '\r' || next === '\t') next = this.text[++this.#at]
    return next
  }

  take(character: string): boolean {
    if (this.peek() !== character) return false
    this.#at++
    return true
  }

  scalar(): boolean {
    return this.peek() === '"' ? this.string() : this.#match(SCALAR)
  }

  string(): boolean {
    if (!this.take('"')) return false
    while (this.text[this.#at] !== '"') if (!this.#match(CHARACTERS)) return false
    return this.take('"')
  }

  #match(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at
    if (!pattern.test(this.text)) return false
    this.#at = pattern.lastIndex
    return true
  }
}
