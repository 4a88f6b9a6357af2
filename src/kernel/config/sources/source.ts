import type { PropertyIndex, PropertyMatch } from '../property-index.js'

/** A key and its value as written in the source. */
export interface RawEntry {
  readonly key: string
  /** A string, an array for a list, or undefined for a flag without a value. */
  readonly value: string | readonly string[] | undefined
  /** Where the entry was set, such as `axonserver.properties:12`, `environment variable X` or `argument --x`. */
  readonly where: string
}

/** The entries of one configuration source, matched against the property table. */
export interface ConfigurationSource {
  readonly unknown: readonly RawEntry[]
  /** Unknown environment variables that may belong to other programs. They matter only if they look like security settings. */
  readonly foreign?: readonly RawEntry[]
  readonly matched: readonly MatchedEntry[]
  readonly problems: readonly string[]
}

export interface MatchedEntry {
  readonly match: PropertyMatch
  readonly value: string | readonly string[]
  readonly where: string
}

const LIST_ITEMS_MAX = 10_000

type Finder = (key: string) => PropertyMatch | undefined

/** Matches the entries of one source to properties. If the source sets a property twice, the last entry wins. */
export function matchEntries(entries: readonly RawEntry[], find: Finder): ConfigurationSource {
  const matched = new Map<string, MatchedEntry>()
  const lists = new Map<string, MatchedEntry & { readonly value: string[] }>()
  const unknown: RawEntry[] = []
  const problems: string[] = []
  for (const entry of entries) {
    const match = find(entry.key)
    if (match === undefined) unknown.push(entry)
    else if (match.index === undefined) addEntry(matched, entry, match, problems)
    else {
      const list = lists.get(match.id) ?? { match, value: [] as string[], where: entry.where }
      lists.set(match.id, list)
      if (match.index < LIST_ITEMS_MAX) list.value[match.index] = String(entry.value ?? '')
    }
  }
  for (const [id, list] of lists)
    matched.set(id, { ...list, value: list.value.filter(item => item !== undefined) })
  return { matched: [...matched.values()], unknown, problems }
}

export function matchFileEntries(entries: readonly RawEntry[], index: PropertyIndex): ConfigurationSource {
  return matchEntries(entries, key => index.find(key))
}

function addEntry(
  matched: Map<string, MatchedEntry>,
  { value, where }: RawEntry,
  match: PropertyMatch,
  problems: string[]
): void {
  const before = matched.get(match.id)
  if (match.viaAlias && before !== undefined && !before.match.viaAlias) return
  if (value !== undefined) matched.set(match.id, { match, value, where })
  else if (match.property.type === 'boolean' || match.property.type === 'switch') {
    matched.set(match.id, { match, value: 'true', where })
  } else problems.push(`${match.name} (${where}): missing value; use --${match.name}=<value>.`)
}
