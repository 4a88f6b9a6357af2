const NAMES_MAX = 5

/** Formats names for a sentence, as in `a, b and c`. A list of more than six is cut after the fifth. */
export function formatList(names: readonly string[], last: 'and' | 'or' = 'and'): string {
  if (names.length > NAMES_MAX + 1) {
    return `${names.slice(0, NAMES_MAX).join(', ')} ${last} ${names.length - NAMES_MAX} more`
  }
  return names.length < 2 ? (names[0] ?? '') : `${names.slice(0, -1).join(', ')} ${last} ${names.at(-1)}`
}
