import type { Call, Term } from '../syntax/parser.js'
import { isLimitError, QueryError } from '../syntax/query-error.js'
import { isTrue, toGroupKey, toText, type Value } from '../values/value.js'
import { type Accumulator, AGGREGATE_FUNCTIONS } from './aggregates.js'
import { type ColumnReader, EVENT_COLUMNS } from './event-columns.js'
import { FUNCTIONS, type QueryFunction } from './functions.js'

/**
 * Evaluates an expression for one row. Aggregate functions keep their state in `accumulators`. Start each group with an empty array, and
 * pass that same array for all of its rows.
 */
export type CompiledExpression = (cells: ColumnReader, accumulators: Accumulator[]) => Value

/** Compiles terms into closures; query text is never executed as code. Both compilation and evaluation can throw a `QueryError`. */
export class Compiler {
  #accumulatorCount = 0

  /** `columns` are the columns of the input rows. */
  constructor(private readonly columns: readonly string[]) {}

  compile(term: Term): CompiledExpression {
    if (term.kind === 'literal') return () => term.value
    if (term.kind === 'column') return this.#column(term.name, term.at)
    const args = term.args.map(arg => this.compile(arg))
    if (term.name === 'and')
      return (cells, accumulators) => args.every(arg => isTrue(arg(cells, accumulators)))
    if (term.name === 'or') return (cells, accumulators) => args.some(arg => isTrue(arg(cells, accumulators)))
    if (term.name === 'metadata') {
      const metaData = this.#column('metaData', term.at)
      return (cells, accumulators) =>
        entryOf(
          metaData(cells, accumulators),
          args.map(arg => toText(arg(cells, accumulators)))
        )
    }
    const createAccumulator = AGGREGATE_FUNCTIONS.get(term.name)
    if (createAccumulator !== undefined) return this.#aggregate(term, createAccumulator, args[0])
    const apply = resolveFunction(term)
    return (cells, accumulators) => {
      const values = args.map(arg => arg(cells, accumulators))
      return withPosition(term, () => apply(...values))
    }
  }

  #column(name: string, at: number): CompiledExpression {
    const { columns } = this
    if (columns.includes(name)) return cells => cells(name)
    const [first, ...keys] = name.split('.') as [string, ...string[]]
    if (columns === EVENT_COLUMNS && first !== 'metaData')
      throw new QueryError(
        at,
        `expected a quoted string or one of the columns ${columns.join(', ')}, but found ${name}`
      )
    return columns.includes(first) ? cells => entryOf(cells(first), keys) : () => null
  }

  #aggregate(
    call: Call,
    start: () => Accumulator,
    input: CompiledExpression = () => true
  ): CompiledExpression {
    checkArity(call, [call.name === 'count' ? 0 : 1, 1])
    const slot = this.#accumulatorCount++
    return (cells, accumulators) => {
      accumulators[slot] ??= start()
      return accumulators[slot](input(cells, accumulators))
    }
  }
}

/** Returns the name of the column that a term produces. */
export function resultColumnName(term: Term): string {
  if (term.alias !== undefined) return term.alias
  if (term.kind === 'literal') return typeof term.value === 'string' ? term.value : 'value'
  if (term.kind === 'column') return term.name
  if (term.name === 'metadata') return ['metaData', ...term.args.map(resultColumnName)].join('.')
  return term.name === 'and' || term.name === 'or' ? 'value' : (FUNCTIONS.get(term.name)?.alias ?? term.name)
}

/** Throws a `QueryError` unless the number of arguments is within the inclusive bounds. */
export function checkArity({ at, name, args }: Call, [min, max]: QueryFunction['arity']): void {
  if (args.length >= min && args.length <= max) return
  const [bound, count] = args.length < min ? ['least', min] : ['most', max]
  throw new QueryError(
    at,
    `expected at ${bound} ${count} argument${count === 1 ? '' : 's'} for ${name}, but found ${args.length}`
  )
}

function resolveFunction(call: Call): (...values: Value[]) => Value {
  const found = FUNCTIONS.get(call.name)
  if (found === undefined) {
    const names = [...FUNCTIONS.keys(), ...AGGREGATE_FUNCTIONS.keys(), 'metadata']
      .filter(name => /\w/.test(name))
      .sort()
    throw new QueryError(call.at, `expected one of the functions ${names.join(', ')}, but found ${call.name}`)
  }
  checkArity(call, found.arity)
  if ('apply' in found) return found.apply
  const literals = call.args.slice(1).flatMap(arg => (arg.kind === 'literal' ? [toText(arg.value)] : []))
  if (literals.length === call.args.length - 1) {
    const prepared = withPosition(call, () => found.prepare(...literals))
    return subject => prepared(subject)
  }
  let last: { key: string; prepared: (subject: Value) => Value } | undefined
  return (subject, ...options) => {
    const key = toGroupKey(options)
    if (last?.key !== key) last = { key, prepared: found.prepare(...options.map(toText)) }
    return last.prepared(subject)
  }
}

function withPosition<T>({ at, name }: Call, work: () => T): T {
  try {
    return work()
  } catch (error) {
    if (isLimitError(error)) throw error
    throw new QueryError(at, `${name} failed: ${(error as Error).message.slice(0, 400)}`)
  }
}

/** Looks up a dotted path. A key may itself contain dots, and maps may be nested. */
function entryOf(value: Value, keys: readonly string[]): Value {
  if (keys.length === 0) return value
  if (!(value instanceof Map)) return null
  return value.get(keys.join('.')) ?? entryOf(value.get(keys[0]!) ?? null, keys.slice(1))
}
