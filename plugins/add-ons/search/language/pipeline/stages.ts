import { ServerError } from '../../../../../src/wire/index.js'
import { type Accumulator, AGGREGATE_FUNCTIONS } from '../expressions/aggregates.js'
import { Compiler, checkArity, resultColumnName } from '../expressions/compiler.js'
import type { ColumnReader } from '../expressions/event-columns.js'
import type { Call, Term } from '../syntax/parser.js'
import { QueryError } from '../syntax/query-error.js'
import { compare, isTrue, toGroupKey, type Value } from '../values/value.js'
import type { Row, RowId, RowSink } from './row.js'

/** One stage of a query pipeline. Stages are separated by `|`. */
export interface Stage {
  /** The columns of the stage's output rows. */
  readonly columns: readonly string[]
  connect(next: RowSink): RowSink
}

/** The functions and operators that can form a filter stage. */
export const FILTER_FUNCTIONS: ReadonlySet<string> = new Set(
  '= != <> < <= > >= in contains match and or not'.split(' ')
)
const PROJECTIONS = new Set('substring formatdate year month week day hour minute'.split(' '))
const ONE_OR_MORE = [1, Number.POSITIVE_INFINITY] as const
const BARE_LIMIT = 1000

/** Compiles one stage. `columns` are the previous stage's columns; `rowsMax` bounds the number of groups and the argument of `limit`. */
export function compileStage(term: Term, columns: readonly string[], rowsMax: number): Stage {
  if (term.kind === 'call') {
    const { name, args } = term
    if (['select', 'sortby', 'groupby'].includes(name)) checkArity(term, ONE_OR_MORE)
    if (FILTER_FUNCTIONS.has(name)) return filter(term, columns)
    if (PROJECTIONS.has(name)) return select([term], columns)
    if (AGGREGATE_FUNCTIONS.has(name)) return group({ keys: [], values: [term] }, columns, rowsMax)
    if (name === 'select') return select(args, columns)
    if (name === 'sortby') return sortBy(args, columns)
    if (name === 'limit') return limitStage(countOf(term, rowsMax), columns)
    if (name === 'groupby') {
      const [key, ...values] = args as [Term, ...Term[]]
      const keys = key.kind === 'call' && key.name === 'list' && key.args.length > 0 ? key.args : [key]
      return group({ keys, values }, columns, rowsMax)
    }
  }
  const stages = ['select', 'groupby', 'sortby', 'limit', ...AGGREGATE_FUNCTIONS.keys(), 'last'].join(', ')
  const found = term.kind === 'literal' ? 'a value' : term.name
  throw new QueryError(
    term.at,
    `expected a condition (${[...FILTER_FUNCTIONS].join(' ')}) or one of ${stages}, but found ${found}`
  )
}

/** Creates a stage that retains the `count` rows with the highest ids. */
export function limitStage(count: number, columns: readonly string[]): Stage {
  return { columns, connect: next => new Limit(count, next) }
}

function countOf(call: Call, rowsMax: number): number {
  checkArity(call, [0, 1])
  const [count] = call.args
  if (count === undefined) return BARE_LIMIT
  if (count.kind === 'literal' && typeof count.value === 'number' && count.value <= rowsMax)
    return count.value
  throw new QueryError(count.at, `expected an integer from 0 to ${rowsMax} (myelin.search.rows-max)`)
}

function filter(condition: Term, columns: readonly string[]): Stage {
  const evaluate = new Compiler(columns).compile(condition)
  const accumulators: Accumulator[] = []
  return {
    columns,
    connect: next => ({
      // Remove a row that fails the filter, because a group's row may have passed before it was updated. Sinks ignore unknown rows.
      put: row => (isTrue(evaluate(row.cells, accumulators)) ? next.put(row) : next.remove(row.id)),
      remove: id => next.remove(id)
    })
  }
}

function select(terms: readonly Term[], before: readonly string[]): Stage {
  const evaluate = compileAll(terms, before)
  const columns = columnsOf(terms)
  const cellsOf = cellReader(columns)
  return {
    columns,
    connect: next => ({
      put: row => next.put({ ...row, cells: cellsOf(evaluate(row.cells)) }),
      remove: id => next.remove(id)
    })
  }
}

function sortBy(terms: readonly Term[], columns: readonly string[]): Stage {
  const evaluate = compileAll(terms, columns)
  return {
    columns,
    connect: next => ({
      put: row => next.put({ ...row, sort: evaluate(row.cells) }),
      remove: id => next.remove(id)
    })
  }
}

/** Creates a grouping stage. If there are no keys, all rows form a single group, whose id is the list of output column names. */
function group(
  { keys, values }: Record<'keys' | 'values', readonly Term[]>,
  before: readonly string[],
  groupsMax: number
): Stage {
  const keysOf = compileAll(keys, before)
  const valuesOf = compileAll(values, before)
  const columns = columnsOf([...keys, ...values])
  const cellsOf = cellReader(columns)
  const groups = new Map<string, { id: RowId; accumulators: Accumulator[] }>()
  const groupOf = (keyValues: Value[]) => {
    const key = toGroupKey(keyValues)
    if (!groups.has(key))
      groups.set(key, { id: { key, values: keys.length === 0 ? columns : keyValues }, accumulators: [] })
    if (groups.size <= groupsMax) return groups.get(key)!
    throw new ServerError(
      'AXONIQ-2002',
      `The search produces more than ${groupsMax} groups. Add a filter before groupby, or increase myelin.search.rows-max`
    )
  }
  return {
    columns,
    connect: next => ({
      put: ({ cells }) => {
        const keyValues = keysOf(cells)
        const { id, accumulators } = groupOf(keyValues)
        next.put({
          id,
          sort: keyValues,
          cells: cellsOf([...keyValues, ...valuesOf(cells, accumulators)])
        })
      },
      remove: () => {}
    })
  }
}

function compileAll(terms: readonly Term[], columns: readonly string[]) {
  const compiler = new Compiler(columns)
  const compiled = terms.map(term => compiler.compile(term))
  const sharedAccumulators: Accumulator[] = []
  return (cells: ColumnReader, accumulators = sharedAccumulators) =>
    compiled.map(evaluate => evaluate(cells, accumulators))
}

/** Returns the column names. Duplicate names get a numeric suffix, because a row is sent as a map. */
function columnsOf(terms: readonly Term[]): string[] {
  const names = new Set<string>()
  const lastSuffixes = new Map<string, number>()
  for (const alias of terms.map(resultColumnName)) {
    let name = alias
    let suffix = lastSuffixes.get(alias) ?? 1
    while (names.has(name)) name = `${alias}_${++suffix}`
    lastSuffixes.set(alias, suffix)
    names.add(name)
  }
  return [...names]
}

function cellReader(columns: readonly string[]): (values: readonly Value[]) => ColumnReader {
  const indexes = new Map(columns.map((column, index) => [column, index]))
  return values => column => values[indexes.get(column) ?? -1] ?? null
}

/** Retains only the `count` rows with the highest ids. */
class Limit implements RowSink {
  /** The ids from index `#first` onward are live and in ascending order. Earlier ids have been evicted, and are trimmed periodically. */
  #ids: RowId[] = []
  #first = 0
  readonly #keys = new Set<RowId['key']>()

  constructor(
    private readonly count: number,
    private readonly next: RowSink
  ) {}

  put(row: Row): void {
    const { id } = row
    if (!this.#keys.has(id.key)) {
      const index = this.#insertionIndex(id)
      if (this.#keys.size >= this.count && index === this.#first) return
      this.#ids.splice(index, 0, id)
      this.#keys.add(id.key)
      if (this.#keys.size > this.count) this.#evictLowest()
    }
    this.next.put(row)
  }

  remove(id: RowId): void {
    if (!this.#keys.delete(id.key)) return
    this.#ids.splice(
      this.#ids.findLastIndex(({ key }) => key === id.key),
      1
    )
    this.next.remove(id)
  }

  #evictLowest(): void {
    const lowest = this.#ids[this.#first++]!
    this.#keys.delete(lowest.key)
    this.next.remove(lowest)
    if (this.#first < this.count) return
    this.#ids = this.#ids.slice(this.#first)
    this.#first = 0
  }

  #insertionIndex({ values }: RowId): number {
    let low = this.#first
    let high = this.#ids.length
    // The binary search probes the end first, because events arrive in id order.
    for (let probe = high - 1; low < high; probe = (low + high) >>> 1) {
      if (compare(this.#ids[probe]!.values, values) < 0) low = probe + 1
      else high = probe
    }
    return low
  }
}
