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
  if (a === undefined || b === undefined) return undefined
  const strings = [...new Set([...a, ...b])].sort().map(type => `"${type.replaceAll('"', '\\"')}"`)
  return `payloadType in [${strings.join(', ')}]`
}
