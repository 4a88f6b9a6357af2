import type { ResolvedProperty } from './resolved-values.js'

const CONTROL_CHARACTER = /\p{Cc}/u
/** Matches paths such as `C:data`, which almost certainly lost the backslash after the colon. */
const DRIVE_WITHOUT_SEPARATOR = /^[A-Za-z]:[^\\/]/

/**
 * Yields warnings for Windows paths whose backslashes were parsed as escapes. A properties file reads `\n` as a line break and `\d` as
 * `d`, so `C:\new` and `C:\data` end up as the wrong directories.
 */
export function* findMangledPaths(set: Iterable<ResolvedProperty>): Generator<string> {
  for (const { match, value, where, secret } of set) {
    const { type, noEffect } = match.property
    if (type !== 'path' || noEffect !== undefined) continue
    const text = [value].flat().join(',')
    if (!CONTROL_CHARACTER.test(text) && !DRIVE_WITHOUT_SEPARATOR.test(text)) continue
    const shown = secret ? 'a hidden value' : JSON.stringify(text)
    yield `${match.name} is ${shown} (${where}), which is probably not the intended path. Use / instead of \\ in paths.`
  }
}
