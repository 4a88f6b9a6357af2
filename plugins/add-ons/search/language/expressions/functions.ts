import { RE2JS } from 're2js'
import { add, divide, modulo, multiply, type Numeric, subtract } from '../values/numbers.js'
import { checkTextLength, joinTexts } from '../values/text.js'
import { compare, isTrue, requireNumber, toInteger, toText, type Value } from '../values/value.js'
import { dateFormat } from './date-format.js'
import { jsonPath } from './json-path.js'
import { xmlPath } from './xml-path.js'

/** A function or operator of the query language. If it throws, the compiler adds its position in the query to the error. */
export type QueryFunction = {
  readonly arity: readonly [least: number, most: number]
  /** The name of the result column. Defaults to the function's name. */
  readonly alias?: string
} & (
  | { apply(...args: Value[]): Value }
  /** Pre-parses every argument except the first. Used for arguments that are expensive to parse, such as regular expressions. */
  | { prepare(...options: string[]): (subject: Value) => Value }
)

const plus = arithmetic('plus', add)
const minus = arithmetic('subtract', subtract)

/** The scalar functions and operators, which depend only on their arguments. */
export const FUNCTIONS: ReadonlyMap<string, QueryFunction> = new Map(
  Object.entries<QueryFunction>({
    '=': comparison('eq', order => order === 0),
    '!=': comparison('neq', order => order !== 0),
    '<>': comparison('neq', order => order !== 0),
    '<': comparison('lt', order => order < 0),
    '<=': comparison('lteq', order => order <= 0),
    '>': comparison('gt', order => order > 0),
    '>=': comparison('gteq', order => order >= 0),
    '+': {
      ...plus,
      arity: [1, 2],
      apply: (a, b) =>
        typeof a === 'string' ? append(a, toText(b ?? '')) : plus.apply(a, b === undefined ? 0 : b)
    },
    '-': {
      ...minus,
      arity: [1, 2],
      apply: (a, b) => (b === undefined ? minus.apply(0, a) : minus.apply(a, b))
    },
    '*': arithmetic('multiply', multiply),
    '/': arithmetic('divide', divide),
    '%': arithmetic('modulo', modulo),
    not: { arity: [1, 1], alias: 'value', apply: value => !isTrue(value) },
    list: { arity: [0, Number.POSITIVE_INFINITY], alias: 'value', apply: (...items) => items },
    in: { arity: [2, 2], apply: (value, list) => itemsOf(list).some(item => compare(value, item) === 0) },
    contains: { arity: [2, 2], apply: contains },
    match: { arity: [2, 2], prepare: matcher },
    jsonpath: { arity: [2, 2], prepare: path => ofText(jsonPath(path)) },
    xpath: { arity: [2, 3], prepare: (path, type) => ofText(xmlPath(path, type)) },
    upper: { arity: [1, 1], apply: ofText(text => text.toUpperCase()) },
    lower: { arity: [1, 1], apply: ofText(text => text.toLowerCase()) },
    length: { arity: [1, 1], apply: ofText(text => text.length) },
    substring: { arity: [2, 3], apply: ofText((text, from, to) => text.slice(from, to)) },
    left: { arity: [2, 2], apply: ofText((text, count) => text.slice(0, count)) },
    right: { arity: [2, 2], apply: ofText((text, count) => text.substring(text.length - count)) },
    concat: {
      arity: [2, 2],
      apply: (list, delimiter) => (list === null ? null : joinTexts(itemsOf(list), toText, toText(delimiter)))
    },
    formatdate: { arity: [1, 3], prepare: ofTime },
    year: dateField('yyyy'),
    month: dateField('MM'),
    week: dateField('w'),
    day: dateField('d'),
    hour: dateField('HH'),
    minute: dateField('mm')
  })
)

function comparison(alias: string, holds: (order: number) => boolean): QueryFunction {
  return { arity: [2, 2], alias, apply: (a, b) => holds(compare(a, b)) }
}

function arithmetic(alias: string, operate: (a: Numeric, b: Numeric) => Numeric) {
  const apply = (a: Value, b: Value) =>
    a === null || b === null ? null : operate(requireNumber(a), requireNumber(b))
  return { arity: [2, 2] as const, alias, apply }
}

function append(text: string, suffix: string): string {
  checkTextLength(text.length + suffix.length)
  return text + suffix
}

function itemsOf(value: Value): Value[] {
  return Array.isArray(value) ? value : [value]
}

function contains(whole: Value, fragment: Value): boolean {
  if (whole === null || fragment === null) return false
  return (Array.isArray(whole) ? whole.map(toText) : toText(whole)).includes(toText(fragment))
}

function matcher(pattern: string): (subject: Value) => boolean {
  try {
    const compiled = RE2JS.compile(pattern)
    return subject => subject !== null && compiled.matches(toText(subject))
  } catch (cause) {
    const advice =
      'Patterns must run in linear time, so backreferences, lookaround and possessive quantifiers are not supported'
    throw new Error(`${(cause as Error).message}. ${advice}`, { cause })
  }
}

function ofText(operate: (text: string, ...positions: number[]) => Value) {
  return (subject: Value, ...positions: Value[]) =>
    subject === null || positions.includes(null)
      ? null
      : operate(toText(subject), ...positions.map(position => Math.max(0, toInteger(position))))
}

function ofTime(pattern?: string, zone?: string): (subject: Value) => Value {
  const format = dateFormat(pattern, zone)
  return subject => {
    const epochMs = subject === null ? Number.NaN : new Date(toInteger(subject)).getTime()
    return Number.isNaN(epochMs) ? null : format(epochMs)
  }
}

function dateField(pattern: string): QueryFunction {
  return { arity: [1, 2], prepare: zone => ofTime(pattern, zone) }
}
