/**
 * Decides what a diagnostic report may contain. A secret or a payload can turn up in any free text, such as a client's error message or a
 * URL, and no pattern would recognize it there. So text is omitted, unless it is known to be a name or a state.
 */
import { type EffectiveProperty, SECRET_MASK } from '../../../../kernel/index.js'

export const OMITTED = '(omitted)'

/** The JSON members and log fields whose text names a part of the cluster, or is chosen by the server from a fixed set. */
const SAFE_MEMBERS = new Set(
  `code component configuredLevel context contextNames contexts directory effectiveLevel file group hostName internalHostName kind leader name
  node nodes oldContent peer plugin plugins pluginStatus productName replicationGroup role severity state status storageContextNames
  transformation version versionRange waitsFor`.split(/\s+/)
)
/** Members whose keys and values are both chosen by users. */
const USER_MAPS = new Set(['metaData', 'parameters', 'tags'])

const SECRET_PROPERTY = /password|secret|token|credentials/i
const QUANTITY = /^(true|false|-?\d{1,12}(\.\d+)? ?(ms|s|m|h|d|[kmgt]?b|%)?|)$/i
/** The properties whose values are names of nodes, contexts or plugins, paths, or fixed words. */
const SAFE_PROPERTY =
  /^logging\.level\.|[.-](name|hostname|domain|address|first|peers|contexts|plugins|storage|path|folder|directory|location|format|transport|engine|role)$/

export function isSafeMember(name: string): boolean {
  return SAFE_MEMBERS.has(name)
}

/** Returns a copy of a JSON value that keeps its structure, numbers and booleans, but only the text of known members. */
export function redact(value: unknown, member = ''): unknown {
  if (typeof value === 'string') return value === '' || isSafeMember(member) ? value : OMITTED
  if (typeof value !== 'object' || value === null) return value
  if (USER_MAPS.has(member)) return OMITTED
  if (Array.isArray(value)) return value.map(item => redact(item, member))
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, redact(item, name)]))
}

/** Returns the properties that are set, by name. */
export function redactProperties(properties: readonly EffectiveProperty[]): Record<string, string> {
  return Object.fromEntries(
    properties
      .filter(({ source }) => source !== 'default')
      .map(({ name, value = '' }) => [name, redactProperty(name, value)])
  )
}

function redactProperty(name: string, value: string): string {
  if (value === SECRET_MASK || SECRET_PROPERTY.test(name)) return SECRET_MASK
  // A URL can carry credentials in its user, its path or its query.
  return QUANTITY.test(value) || (SAFE_PROPERTY.test(name) && !/:\/\/|[@?]/.test(value)) ? value : OMITTED
}
