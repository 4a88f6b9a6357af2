/** Normalizes a property name for comparison by lowercasing it and removing `-` and `_`. */
export function normalizeKey(key: string): string {
  return key.toLowerCase().replaceAll('-', '').replaceAll('_', '')
}

/** Normalizes an environment variable name for comparison. Like `normalizeKey`, but also removes dots. */
export function normalizeEnvVarName(name: string): string {
  return normalizeKey(name).replaceAll('.', '')
}

/** Returns the documented environment variable for a property: uppercase, with underscores for dots and dashes. */
export function toEnvVarName(name: string): string {
  return name.replace(/[.-]/g, '_').toUpperCase()
}

/** Splits a key into its elements: `a.b[c.d].e` becomes `a`, `b`, `[c.d]`, `e`. */
export function splitKey(key: string): string[] {
  const elements: string[] = []
  let start = 0
  let depth = 0
  const take = (end: number) => {
    if (end > start) elements.push(key.slice(start, end))
  }
  for (let i = 0; i < key.length; i++) {
    const character = key[i]
    if (character === '[' && depth++ === 0) {
      take(i)
      start = i
    } else if (character === ']' && depth > 0 && --depth === 0) {
      take(i + 1)
      start = i + 1
    } else if (character === '.' && depth === 0) {
      take(i)
      start = i + 1
    }
  }
  take(key.length)
  return elements
}

export function withoutBrackets(element: string): string {
  return element.startsWith('[') && element.endsWith(']') ? element.slice(1, -1) : element
}
