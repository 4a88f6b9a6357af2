/** Filters that only list event types. A stream matches those itself, so they need neither the search plugin nor one of its processes. */

/** No stream has a longer filter. */
const FILTER_LENGTH_MAX = 32_768
/** A string of the search language, in which only a quote is escaped. */
const STRING = String.raw`"(?:\\"|\\(?!")|[^"\\\r\n])*"`
const TYPE_FILTER = new RegExp(String.raw`^payloadType in \[${STRING}(?:, ?${STRING})*\]$`)

/** Returns the types of a filter of the form `payloadType in ["A", "B"]`, or undefined for any other. */
export function typesOf(filter: string): Set<string> | undefined {
  if (filter.length > FILTER_LENGTH_MAX || !TYPE_FILTER.test(filter)) return undefined
  const strings = filter.match(new RegExp(STRING, 'g'))!
  return new Set(strings.map(text => text.slice(1, -1).replaceAll('\\"', '"')))
}

/** Returns a filter with the types of both, in a canonical form. Returns undefined if one of them is not a list of types. */
export function unionOf(first: string, second: string): string | undefined {
  const [a, b] = [typesOf(first), typesOf(second)]
  return a && b && filterOf([...a, ...b])
}

/** Returns a list of types without one of them. Returns undefined if it is not such a list, lacks the type, or has no other. */
export function withoutType(filter: string, type: string): string | undefined {
  const types = typesOf(filter)
  return types?.delete(type) && types.size > 0 ? filterOf([...types]) : undefined
}

/** Returns whether both filters are lists of types, and the first lacks one of the second. */
export function lacksTypes(first: string, second: string): boolean {
  const [a, b] = [typesOf(first), typesOf(second)]
  return a !== undefined && b !== undefined && [...b].some(type => !a.has(type))
}

function filterOf(types: readonly string[]): string {
  const strings = [...new Set(types)].sort().map(type => `"${type.replaceAll('"', '\\"')}"`)
  return `payloadType in [${strings.join(', ')}]`
}
