import { QueryError } from './query-error.js'

export interface Token {
  readonly kind: 'word' | 'number' | 'text' | 'sign' | 'end'
  /** The source text, including any quotes. */
  readonly text: string
  readonly at: number
}

const PATTERNS = [
  ['word', /[A-Za-z_]\w*/y],
  ['number', /(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?/iy],
  ['text', /"(\\"|[^"\r\n])*"|'(\\'|[^'\r\n])*'/y],
  ['sign', /<=|>=|<>|!=|[-+*/%<>=|,.()[\]]/y]
] as const

/** Splits a query into tokens. The last token always has kind `end`. */
export function tokenize(query: string): Token[] {
  const tokens: Token[] = []
  for (let at = 0; at < query.length; ) {
    if (/\s/.test(query[at]!)) at++
    else {
      const token = tokenAt(query, at)
      tokens.push(token)
      at += token.text.length
    }
  }
  return [...tokens, { kind: 'end', text: '', at: query.length }]
}

/** Returns the content of a string token. Only the quote character is unescaped, so that regular expressions keep their backslashes. */
export function unquote({ text }: Token): string {
  return text.slice(1, -1).replaceAll(`\\${text[0]}`, text[0]!)
}

function tokenAt(query: string, at: number): Token {
  for (const [kind, pattern] of PATTERNS) {
    pattern.lastIndex = at
    const text = pattern.exec(query)?.[0]
    if (text !== undefined) return { kind, text, at }
  }
  const found = query[at]!
  if (`"'`.includes(found)) throw new QueryError(at, `expected a closing ${found} on the same line`)
  throw new QueryError(at, `expected a name, a number, a quoted string or an operator, but found ${found}`)
}
