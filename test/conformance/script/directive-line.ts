import { ScriptError } from './script-error.js'

export interface Argument {
  readonly key: string
  /** Empty for a bare word, such as an id, a name or a proposal's data. */
  readonly values: readonly string[]
}

export interface DirectiveLine {
  readonly command: string
  readonly args: readonly Argument[]
}

/** Parses `command arg arg...`, where `arg = key | key=[value]` and `value = word | (item, item...)`. */
export function parseDirectiveLine(line: string): DirectiveLine {
  const text = line.trim()
  const end = text.indexOf(' ')
  const command = end < 0 ? text : text.slice(0, end)
  const args: Argument[] = []
  let rest = text.slice(command.length).trimStart()
  while (rest.length > 0) {
    const { argument, length } = parseArgument(rest)
    args.push(argument)
    rest = rest.slice(length).trimStart()
  }
  return { command, args }
}

function parseArgument(text: string): { argument: Argument; length: number } {
  const keyEnd = text.search(/[ =]/)
  const key = keyEnd < 0 ? text : text.slice(0, keyEnd)
  if (key === '') throw new ScriptError(`missing argument name at "${text}"`)
  if (text[key.length] !== '=') return { argument: { key, values: [] }, length: key.length }
  const start = key.length + 1
  if (text[start] === '(') {
    const { values, end } = parseList(text, start)
    return { argument: { key, values }, length: end }
  }
  const space = text.indexOf(' ', start)
  const end = space < 0 ? text.length : space
  return { argument: { key, values: [text.slice(start, end)] }, length: end }
}

/** Parses a list. Only top-level commas separate items, and nested lists are left as text. */
function parseList(text: string, open: number): { values: string[]; end: number } {
  const values: string[] = []
  let depth = 0
  let from = open + 1
  for (let at = open; at < text.length; at++) {
    const character = text[at]
    if (character === '(') depth++
    else if (character === ')') depth--
    if (depth === 0) {
      const next = text[at + 1]
      if (next !== undefined && next !== ' ')
        throw new ScriptError(`unexpected text after the list at "${text}"`)
      return { values: [...values, text.slice(from, at)], end: at + 1 }
    }
    if (depth > 1 || character !== ',') continue
    values.push(text.slice(from, at))
    from = at + 1
    while (text[from] === ' ') from++
  }
  throw new ScriptError(`unterminated list at "${text}"`)
}
