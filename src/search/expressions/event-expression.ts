import { readEventContent } from '../../wire/index.js'
import { Parser } from '../syntax/parser.js'
import type { Value } from '../values/value.js'
import { Compiler } from './compiler.js'
import { EVENT_COLUMNS, eventCells } from './event-columns.js'

/**
 * Compiles one expression over a stored event, such as `payloadType = "Paid"`. Compilation and evaluation throw AXONIQ-2511 on error. The
 * result runs on the calling thread without a time limit, and `jsonpath` and `xpath` can be slow.
 */
export function eventExpression(text: string): (stored: Buffer, token: number) => Value {
  const evaluate = new Compiler(EVENT_COLUMNS).compile(new Parser(text).expression())
  return (stored, token) => evaluate(eventCells(readEventContent(stored, token), token), [])
}
