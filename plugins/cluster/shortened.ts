const NAMES_MAX = 10

/** The first names and the number of the others, for a line of the log. */
export function shortened(names: readonly string[]): string {
  const shown = names.slice(0, NAMES_MAX).join(', ')
  return names.length > NAMES_MAX ? `${shown} and ${names.length - NAMES_MAX} more` : shown
}
