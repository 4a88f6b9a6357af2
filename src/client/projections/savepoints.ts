/** Reads and rewrites a handler's SQL, so that it cannot end the transaction of its batch or leave settings behind. Nothing here does I/O. */

const SAVEPOINT = 'SAVEPOINT myelin_handler'
const KEYWORD = /\b(begin|start|commit|end|rollback|abort|prepare)\b/i
/** The start of a block comment, line comments, strings, quoted names, and dollar-quoted strings (PostgreSQL manual, "Lexical Structure"). */
const OPAQUE =
  /\/\*|--[^\n\r]*|(?<![\w$])e'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|(?<![\w$])(\$(?:[a-z_]\w*)?\$).*?\1/gis
const CONTROL = /^(begin|start|commit|end|rollback|abort|prepare transaction)\b(?: work| transaction)?(.*)/
/** What a savepoint cannot give, such as a higher isolation level, is refused instead of being ignored. */
const HARMLESS_MODES = /^(,? (isolation level read committed|read write))*$/
const SETTING = /set(?:_config\s*\(|\s+local\b|\s+session\b)?\s*([\w."'$]+)/gi

/** The settings that have a syntax of their own, or that functions tend to change. The first two decide who may restore the others. */
export const COMMON_SETTINGS = ['session_authorization', 'role', 'search_path', 'timezone']

/** The state of a handler's own transaction. */
export type OwnTransaction = 'none' | 'open' | 'ended'

/** A handler has begun a transaction while another of its own was open. Their statements cannot be told apart on one connection. */
export class OverlapError extends TypeError {
  constructor() {
    super(
      'A handler can have only one transaction at a time. Await the first one, or nest them with SAVEPOINT'
    )
  }
}

/**
 * Returns PostgreSQL statements with savepoints in place of `BEGIN`, `COMMIT` and `ROLLBACK`, the state once they have succeeded, and
 * whether they begin a transaction. Throws a `TypeError` if that is not possible.
 */
export function withSavepoints(sql: string, before: OwnTransaction) {
  let state = before
  let begins = false
  if (!KEYWORD.test(sql)) return { text: sql, state, begins }
  const code = codeOf(sql)
  const hasFunctionBody = /\bbegin\s+atomic\b/i.test(code)
  const text = code.replace(/[^;]+/g, (statement, offset: number) => {
    const words = statement.trim().toLowerCase().replace(/\s+/g, ' ')
    const [, verb, modes = ''] = CONTROL.exec(words) ?? []
    if (verb === undefined || /^ to\b/.test(modes) || (verb === 'end' && hasFunctionBody))
      return sql.slice(offset, offset + statement.length)
    if (verb === 'prepare transaction' || !HARMLESS_MODES.test(modes))
      throw new TypeError(
        `A handler cannot run ${words.toUpperCase()}, because it is inside the transaction of its batch. Use a plain transaction, which becomes a savepoint`
      )
    if (verb === 'begin' || verb === 'start') {
      if (state === 'open') throw new OverlapError()
      state = 'open'
      begins = true
      return SAVEPOINT
    }
    // PostgreSQL ignores a second end too. Without any BEGIN, the handler means the batch, and fails on the missing savepoint.
    if (state === 'ended') return ''
    state = 'ended'
    return `${verb === 'rollback' || verb === 'abort' ? `ROLLBACK TO ${SAVEPOINT}; ` : ''}RELEASE ${SAVEPOINT}`
  })
  return { text, state, begins }
}

/** Returns the names of the settings that statements may change. PostgreSQL cannot list custom ones, such as `app.tenant`. */
export function settingsIn(sql: string, values: unknown): string[] {
  if (!/set_config/i.test(sql) && !/(^|;)\s*(re)?set\b/i.test(codeOf(sql))) return []
  const names = Array.from(sql.matchAll(SETTING), ([, name = '']) =>
    name.startsWith('$') ? `${Object(values)[Number(name.slice(1)) - 1]}` : name.replace(/["']/g, '')
  )
  return [...COMMON_SETTINGS, ...names.map(name => name.toLowerCase())]
}

/** Returns the text with spaces in place of its comments and of whatever is quoted. */
function codeOf(sql: string): string {
  let code = ''
  for (let match = OPAQUE.exec(sql); match !== null; match = OPAQUE.exec(sql)) {
    if (match[0] === '/*') OPAQUE.lastIndex = endOfComment(sql, match.index)
    code += sql.slice(code.length, match.index) + ' '.repeat(OPAQUE.lastIndex - match.index)
  }
  return code + sql.slice(code.length)
}

/** Block comments nest. */
function endOfComment(sql: string, start: number): number {
  let depth = 0
  for (const { 0: mark, index } of sql.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += mark === '/*' ? 1 : -1
    if (depth === 0) return start + index + mark.length
  }
  return sql.length
}
