import { readEventContent } from '../../wire/index.js'
import { Parser } from '../syntax/parser.js'
import type { Value } from '../values/value.js'
import { Compiler } from './compiler.js'
import { EVENT_COLUMNS, eventCells } from './event-columns.js'

/**
 * One expression over a stored event, such as `payloadType = "Paid"`. Compiling and evaluating throw AXONIQ-2511. It runs on the caller's
 * thread and without a time limit: `jsonpath` and `xpath` can take long.
 */
export function eventExpression(text: string): (stored: Buffer, token: number) => Value {
  const evaluate = new Compiler(EVENT_COLUMNS).compile(new Parser(text).expression())
  return (stored, token) => evaluate(eventCells(readEventContent(stored, token), token), [])
}
