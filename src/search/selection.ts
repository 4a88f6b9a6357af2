import { crc32 } from 'node:zlib'
import { readEventContent, ServerError } from '../wire/index.js'
import { Compiler } from './expressions/compiler.js'
import { type Cells, EVENT_COLUMNS, eventCells } from './expressions/event-columns.js'
import { jsonPath } from './expressions/json-path.js'
import { xmlPath } from './expressions/xml-path.js'
import { FILTERS } from './pipeline/stages.js'
import { Parser } from './syntax/parser.js'
import { QueryError } from './syntax/query-error.js'
import { isTrue, textOf, type Value } from './values/value.js'

/** Where the payloads of one type have their sequence key. */
export interface PayloadPath {
  readonly format: 'JSON' | 'XML'
  readonly payloadType: string
  readonly path: string
}

/** What a persistent stream asks about each event. */
export interface Selection {
  /** Conditions, joined by `|`. Empty: all events. */
  readonly filter: string
  readonly paths: readonly PayloadPath[]
}

/** False: the filter leaves the event out. A number: CRC-32 of the value that a path has found. True: no path has found one. */
export type Verdict = boolean | number

/**
 * Throws AXONIQ-2511 if the filter or a path cannot be read. A condition that fails on an event is not met. The result runs without a time
 * limit, so the node must not call it on its own thread.
 */
export function compileSelection({ filter, paths }: Selection): (stored: Buffer, token: number) => Verdict {
  const matches = compileFilter(filter)
  const finders = paths.map(path => ({ payloadType: path.payloadType, find: compilePath(path) }))
  return (stored, token) => {
    const cells = eventCells(readEventContent(stored, token), token)
    if (!orNull(() => matches(cells))) return false
    for (const { payloadType, find } of finders) {
      if (payloadType !== cells('payloadType')) continue
      const key = orNull(() => keyText(find(textOf(cells('payloadData')))))
      if (key) return crc32(key)
    }
    return true
  }
}

function compileFilter(filter: string): (cells: Cells) => boolean {
  const { stages, sinceMs } = new Parser(filter).query(0)
  if (sinceMs !== undefined) throw new QueryError(0, 'a filter has no time window. Compare timestamp instead')
  const conditions = stages.map(term => {
    if (term.kind === 'call' && FILTERS.has(term.name)) return new Compiler(EVENT_COLUMNS).compile(term)
    throw new QueryError(
      term.at,
      `expected a condition (${[...FILTERS].join(' ')}), because this is a filter`
    )
  })
  return cells => conditions.every(condition => isTrue(condition(cells, [])))
}

function compilePath({ format, path }: PayloadPath): (document: string) => Value {
  try {
    return format === 'JSON' ? jsonPath(path) : xmlPath(path)
  } catch (error) {
    const reason = (error as Error).message.slice(0, 400)
    throw new ServerError(
      'AXONIQ-2511',
      `The ${format} path ${path.slice(0, 100)} of the sequencing policy cannot be read: ${reason}`,
      { cause: error }
    )
  }
}

/** Some paths give a list. A list of one value is the same key as that value. */
function keyText(value: Value): string {
  return value === null ? '' : Array.isArray(value) ? value.map(textOf).join() : textOf(value)
}

/** A context may hold payloads of any shape, and none of them may stop a stream. */
function orNull<T>(evaluate: () => T): T | null {
  try {
    return evaluate()
  } catch {
    return null
  }
}
