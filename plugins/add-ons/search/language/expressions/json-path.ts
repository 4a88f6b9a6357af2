import { type JsonValue, query } from 'jsonpath-rfc9535'
import { isSafeNumber, LosslessNumber, parse } from 'lossless-json'
import { asDouble, parseNumber } from '../values/numbers.js'
import type { Value } from '../values/value.js'

/** `.name`, `[0]`, `['name']` or `["name"]` */
const STEP = /\.([\p{L}\p{N}_@$-]+)|\[(-?\d+)\]|\['([^'\\]*)'\]|\["([^"\\]*)"\]/guy
const QUOTED = /'(\\.|[^'\\])*'|"(\\.|[^"\\])*"/g

/**
 * Compiles a JSONPath (RFC 9535). A path that consists only of names and indexes yields a single value; any other path yields a list. A
 * document that is not valid JSON yields null.
 */
export function jsonPath(text: string): (document: string) => Value {
  const path = text.startsWith('$') ? text : `$.${text}`
  if (path.slice(1).replace(STEP, '') === '') {
    const steps = [...path.slice(1).matchAll(STEP)].map(
      ([, name, index, single, double]) => name ?? single ?? double ?? Number(index)
    )
    return document => fromJson(steps.reduce(child, read(document, exactNumber)))
  }
  if (/(match|search)\s*\(|=~/.test(path.replace(QUOTED, '')))
    throw new Error(
      'regular expressions inside a JSONPath are not supported, because they may not run in linear time. Use match(jsonpath(…), pattern)'
    )
  // Validate the path now rather than at the first event.
  query(null, path)
  return document => {
    const json = read(document, comparableNumber)
    return json === undefined ? null : fromJson(query(json as JsonValue, path))
  }
}

const exactNumber = (text: string) => new LosslessNumber(text)
/** JSONPath filters can only compare native numbers. */
const comparableNumber = (text: string) => (isSafeNumber(text) ? Number(text) : exactNumber(text))

function read(document: string, readNumber: (text: string) => unknown): unknown {
  if (!/^\s*[[{"\dtf-]/.test(document)) return undefined
  try {
    return parse(document, null, { parseNumber: readNumber, onDuplicateKey: ({ newValue }) => newValue })
  } catch {
    // Invalid JSON is not an error, because a context may contain payloads in several formats.
    return undefined
  }
}

function child(json: unknown, step: string | number): unknown {
  if (Array.isArray(json)) return typeof step === 'number' ? json.at(step) : undefined
  if (typeof json !== 'object' || json === null || json instanceof LosslessNumber) return undefined
  return Object.getOwnPropertyDescriptor(json, step)?.value
}

function fromJson(json: unknown): Value {
  if (json === undefined || json === null) return null
  if (typeof json === 'string' || typeof json === 'boolean') return json
  if (typeof json === 'number' || json instanceof LosslessNumber) {
    const number = parseNumber(String(json))
    return number === undefined ? String(json) : asDouble(number)
  }
  if (Array.isArray(json)) return json.map(fromJson)
  return new Map(Object.entries(json).map(([key, item]) => [key, fromJson(item)]))
}
