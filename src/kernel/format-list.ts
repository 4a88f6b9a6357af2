const NAMES_MAX = 5

/** Joins names for use in a message, as in `a, b and c`. With more than six names, lists the first five and counts the rest. */
export function formatList(names: readonly string[], last: 'and' | 'or' = 'and'): string {
  if (names.length > NAMES_MAX + 1) {
    return `${names.slice(0, NAMES_MAX).join(', ')} ${last} ${names.length - NAMES_MAX} more`
  }
  return names.length < 2 ? (names[0] ?? '') : `${names.slice(0, -1).join(', ')} ${last} ${names.at(-1)}`
}
