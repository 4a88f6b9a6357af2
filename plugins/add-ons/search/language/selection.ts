import { crc32 } from 'node:zlib'
import type { PayloadPath, Selection, SelectionResult } from '../../../../src/eventstore/index.js'
import { readEventContent, ServerError } from '../../../../src/wire/index.js'
import { Compiler } from './expressions/compiler.js'
import { type ColumnReader, EVENT_COLUMNS, eventColumnReader } from './expressions/event-columns.js'
import { jsonPath } from './expressions/json-path.js'
import { xmlPath } from './expressions/xml-path.js'
import { FILTER_FUNCTIONS } from './pipeline/stages.js'
import { Parser } from './syntax/parser.js'
import { isLimitError, QueryError } from './syntax/query-error.js'
import { joinTexts } from './values/text.js'
import { isTrue, toText, type Value } from './values/value.js'

/**
 * Compiles a selection. Throws AXONIQ-2511 if the filter or a path is invalid. A condition that throws during evaluation counts as false.
 * The returned function throws AXONIQ-2002 at a size limit. It has no time limit, so it must not run on the node's main thread.
 */
export function compileSelection({
  filter,
  paths
}: Selection): (stored: Buffer, token: number) => SelectionResult {
  const matches = compileFilter(filter)
  const finders = paths.map(path => ({ payloadType: path.payloadType, find: compilePath(path) }))
  return (stored, token) => {
    const cells = eventColumnReader(readEventContent(stored, token), token)
    if (!orNull(() => matches(cells))) return false
    for (const { payloadType, find } of finders) {
      if (payloadType !== cells('payloadType')) continue
      const key = orNull(() => keyText(find(toText(cells('payloadData')))))
      if (key) return crc32(key)
    }
    return true
  }
}

function compileFilter(filter: string): (cells: ColumnReader) => boolean {
  const { stages, sinceMs } = new Parser(filter).query(0)
  if (sinceMs !== undefined)
    throw new QueryError(0, 'a filter cannot have a time window. Use a condition on timestamp instead')
  const conditions = stages.map(term => {
    if (term.kind === 'call' && FILTER_FUNCTIONS.has(term.name))
      return new Compiler(EVENT_COLUMNS).compile(term)
    throw new QueryError(term.at, `a filter can contain only conditions (${[...FILTER_FUNCTIONS].join(' ')})`)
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
      `The ${format} path ${path.slice(0, 100)} in the sequencing policy is invalid: ${reason}`,
      { cause: error }
    )
  }
}

/** Converts a path result to a key. Some paths yield a list; a single-element list gives the same key as its element. */
function keyText(value: Value): string {
  return value === null ? '' : Array.isArray(value) ? joinTexts(value, toText) : toText(value)
}

/** Returns null if `evaluate` throws. A context may contain payloads of any shape, and an unexpected payload must not stall a stream. */
function orNull<T>(evaluate: () => T): T | null {
  try {
    return evaluate()
  } catch (error) {
    if (isLimitError(error)) throw error
    return null
  }
}
