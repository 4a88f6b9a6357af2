import { type Numeric, parseNumber } from '../values/numbers.js'
import { QueryError } from './query-error.js'

/** A node of the syntax tree. Operators and lists are represented as calls. Call names are lowercase. `at` is the offset in the query. */
export type Term = { readonly at: number; readonly alias?: string } & (
  | { readonly kind: 'literal'; readonly value: string | Numeric }
  | { readonly kind: 'column'; readonly name: string }
  | { readonly kind: 'call'; readonly name: string; readonly args: readonly Term[] }
)
export type Call = Extract<Term, { kind: 'call' }>

/** A parsed query. */
export interface Query {
  readonly stages: readonly Term[]
  /** The start of the query's narrowest time window, in milliseconds since the epoch. Undefined if the query has no window. */
  readonly sinceMs: number | undefined
}

const LENGTH_MAX = 16_384
const DEPTH_MAX = 100
/** Operator precedence; higher numbers bind more tightly. */
const OPERATOR_PRECEDENCE = new Map(
  Object.entries({
    or: 1,
    and: 2,
    '=': 4,
    '!=': 4,
    '<>': 4,
    '<': 5,
    '<=': 5,
    '>': 5,
    '>=': 5,
    '+': 7,
    '-': 7,
    '*': 8,
    '/': 8,
    '%': 8
  })
)
const PRECEDENCE = { not: 3, infixFunction: 6, sign: 9 }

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

const DAY_MS = 86_400_000

/** Returns the time `amount` units before `nowMs`. */
type TimeUnit = (nowMs: number, amount: number) => number

const SPELLINGS: Readonly<Record<string, TimeUnit>> = {
  'sec second': (nowMs, amount) => nowMs - amount * 1000,
  'min minute': (nowMs, amount) => nowMs - amount * 60_000,
  'hr hour': (nowMs, amount) => nowMs - amount * 3_600_000,
  day: (nowMs, amount) => nowMs - amount * DAY_MS,
  'wk week': (nowMs, amount) => nowMs - Math.trunc(7 * amount) * DAY_MS,
  'mo mon month': (nowMs, amount) => monthsBefore(nowMs, Math.trunc(amount)),
  'yr year': (nowMs, amount) => monthsBefore(nowMs, 12 * Math.trunc(amount))
}

/** Parses a query by precedence climbing. Throws a `QueryError` that gives the position and what was expected there. */
export class Parser {
  readonly #tokens: readonly Token[]
  #position = 0
  #depth = 0

  constructor(text: string) {
    if (text.length > LENGTH_MAX)
      throw new QueryError(LENGTH_MAX, `the query exceeds the maximum length of ${LENGTH_MAX} characters`)
    this.#tokens = tokenize(text)
  }

  /** Parses the text as a query. Time windows are relative to `nowMs`. */
  query(nowMs: number): Query {
    const stages: Term[] = []
    const starts: number[] = []
    if (this.#next.kind !== 'end') {
      do {
        if (this.#take('last')) starts.push(this.#windowStart(nowMs))
        else stages.push(this.#named())
      } while (this.#take('|'))
    }
    this.#expect('', 'an operator, | or the end of the query')
    return { stages, sinceMs: starts.length === 0 ? undefined : Math.max(...starts) }
  }

  #windowStart(nowMs: number): number {
    const sign = !this.#take('+') && this.#take('-') ? -1 : 1
    const amount = this.#next.kind === 'number' ? Number(this.#advance().text) : 1
    const before = timeUnit(this.#next.text) ?? this.#fail('second, minute, hour, day, week, month or year')
    this.#advance()
    return before(nowMs, sign * amount)
  }

  #named(): Term {
    const term = this.#term()
    if (!this.#take('as')) return term
    return { ...term, alias: this.#next.kind === 'text' ? unquote(this.#advance()) : this.#word() }
  }

  /** Parses a term, consuming operators while their precedence is higher than `outer`. */
  #term(outer = 0): Term {
    if (++this.#depth > DEPTH_MAX) this.#fail(`at most ${DEPTH_MAX} levels of nesting`)
    let term = this.#operand()
    while (precedenceOf(this.#next) > outer) {
      const operator = this.#advance()
      term = call(operator, [term, this.#term(precedenceOf(operator))])
    }
    this.#depth--
    return term
  }

  #operand(): Term {
    const token = this.#next
    const { at, kind } = token
    if (kind === 'text') return { at, kind: 'literal', value: unquote(this.#advance()) }
    if (kind === 'number') {
      const value = parseNumber(token.text) ?? this.#fail('a number with fewer digits')
      this.#advance()
      return { at, kind: 'literal', value }
    }
    if (this.#take('[')) return { at, kind: 'call', name: 'list', args: this.#arguments(']') }
    if (this.#take('not')) return call(token, [this.#term(PRECEDENCE.not)])
    if (this.#take('(')) {
      const term = this.#term()
      this.#expect(')', 'an operator or )')
      return term
    }
    if (precedenceOf(token) > 0 && this.#tokens[this.#position + 1]?.text === '(') {
      this.#position += 2
      return call(token, this.#arguments(')'))
    }
    if (this.#take('-') || this.#take('+')) return call(token, [this.#term(PRECEDENCE.sign)])
    if (precedenceOf(token) !== PRECEDENCE.infixFunction)
      this.#fail('a column, a function, a number, a quoted string, ( or [')
    let name = this.#word()
    while (this.#take('.')) name += `.${this.#word()}`
    return { at, kind: 'column', name }
  }

  #arguments(closing: string): Term[] {
    if (this.#take(closing)) return []
    const terms = [this.#named()]
    while (this.#take(',')) terms.push(this.#named())
    this.#expect(closing, `an operator, a comma or ${closing}`)
    return terms
  }

  #word(): string {
    return this.#next.kind === 'word' ? this.#advance().text : this.#fail('a name')
  }

  get #next(): Token {
    return this.#tokens[this.#position]!
  }

  #advance(): Token {
    return this.#tokens[this.#position++]!
  }

  #take(text: string): boolean {
    const isNext = this.#next.text.toLowerCase() === text
    if (isNext) this.#position++
    return isNext
  }

  #expect(text: string, expected: string): void {
    if (!this.#take(text)) this.#fail(expected)
  }

  #fail(expected: string): never {
    const { at, text } = this.#next
    throw new QueryError(at, `expected ${expected}, but found ${text.slice(0, 40) || 'the end of the query'}`)
  }
}

function call({ at, text }: Token, args: Term[]): Call {
  return { at, kind: 'call', name: text.toLowerCase(), args }
}

/** Returns 0 for a token that is not an infix operator. */
function precedenceOf({ kind, text }: Token): number {
  const name = text.toLowerCase()
  const isFunction = kind === 'word' && name !== 'as' && name !== 'not'
  return OPERATOR_PRECEDENCE.get(name) ?? (isFunction ? PRECEDENCE.infixFunction : 0)
}

/** Splits a query into tokens. The last token always has kind `end`. */
function tokenize(query: string): Token[] {
  const tokens: Token[] = []
  for (let at = 0; at < query.length;) {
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
function unquote({ text }: Token): string {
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

/** Looks up the unit of a time window such as `last 2 hours`, singular or plural. Returns undefined for an unknown unit. */
function timeUnit(word: string): TimeUnit | undefined {
  const singular = word.toLowerCase().replace(/s$/, '')
  return Object.entries(SPELLINGS).find(([names]) => names.split(' ').includes(singular))?.[1]
}

function monthsBefore(nowMs: number, months: number): number {
  const date = new Date(nowMs)
  const day = date.getDate()
  date.setMonth(date.getMonth() - months)
  // One month before March 31 is the last day of February.
  if (date.getDate() !== day) date.setDate(0)
  return Number.isNaN(date.getTime()) ? -months * Number.POSITIVE_INFINITY : date.getTime()
}
