/** Keeps a handler's SQL from ending the transaction of its batch. Nothing here does I/O. */

const SAVEPOINT = 'SAVEPOINT myelin_handler'
const KEYWORD = /\b(begin|start|commit|end|rollback|abort|prepare)\b/i
/** Comments, strings with and without escapes, quoted names, and dollar-quoted strings (PostgreSQL manual, "Lexical Structure"). */
const OPAQUE =
  /--[^\n]*|\/\*.*?\*\/|(?<![\w$])e'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|(?<![\w$])(\$(?:[a-z_]\w*)?\$).*?\1/gis
const CONTROL = /^(begin|start|commit|end|rollback|abort|prepare transaction)\b(?: work| transaction)?(.*)/
/** What a savepoint cannot give, such as a higher isolation level, is refused instead of being ignored. */
const HARMLESS_MODES = /^(,? (isolation level read committed|read write))*$/

/** Returns PostgreSQL statements with savepoints in place of `BEGIN`, `COMMIT` and `ROLLBACK`. Throws a `TypeError` if that is not possible. */
export function withSavepoints(sql: string): string {
  if (!KEYWORD.test(sql)) return sql
  const code = sql.replace(OPAQUE, text => ' '.repeat(text.length))
  const hasFunctionBody = /\bbegin\s+atomic\b/i.test(code)
  return code.replace(/[^;]+/g, (statement, offset: number) => {
    const words = statement.trim().toLowerCase().replace(/\s+/g, ' ')
    const [, verb, modes = ''] = CONTROL.exec(words) ?? []
    if (verb === undefined || /^ to\b/.test(modes) || (verb === 'end' && hasFunctionBody))
      return sql.slice(offset, offset + statement.length)
    if (verb === 'prepare transaction' || !HARMLESS_MODES.test(modes))
      throw new TypeError(
        `A handler cannot run ${words.toUpperCase()}, because it is inside the transaction of its batch. Use a plain transaction, which becomes a savepoint`
      )
    if (verb === 'begin' || verb === 'start') return SAVEPOINT
    return `${verb === 'rollback' || verb === 'abort' ? `ROLLBACK TO ${SAVEPOINT}; ` : ''}RELEASE ${SAVEPOINT}`
  })
}
