const NAMES_MAX = 10

/** Joins up to ten names for a log line, followed by the number of omitted ones. */
export function abbreviateNames(names: readonly string[]): string {
  const shown = names.slice(0, NAMES_MAX).join(', ')
  return names.length > NAMES_MAX ? `${shown} and ${names.length - NAMES_MAX} more` : shown
}
