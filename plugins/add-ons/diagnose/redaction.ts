/**
 * Decides what a diagnostic report may contain. A secret or a payload can turn up in any text from outside, be it a client's error message
 * or its name, and no pattern would recognize it there. So text is omitted, unless it is known to come from Myelin or from an operator.
 */
import { type EffectiveProperty, publicLabelsOf, SECRET_MASK } from '../../../src/kernel/index.js'
import type { OwnText } from './own-text.js'

export const OMITTED = '(omitted)'

const setOf = (words: string) => new Set(words.split(/\s+/))

/** The JSON members and log fields that name a part of the cluster. */
const NAMING_MEMBERS = setOf(
  `context contextNames contexts directory file group hostName internalHostName leader node nodes peer plugin plugins productName
  replicationGroup storageContextNames transformation versionRange waitsFor`
)
/** The members whose text is chosen from a fixed set, which Myelin's code must therefore contain. */
const FIXED_MEMBERS = setOf('component kind oldContent pluginStatus role severity state status')
/** Applications have names and versions too, so those are kept only at the top of a part and under these members. */
const OWN_OBJECTS = setOf('contexts groups nodes plugins process')
/** The shapes of the error codes of Myelin and of Node.js. */
const ERROR_CODE = /^(AXONIQ-\d{4,5}|E[A-Z]{2,14}|(ERR|KERNEL)_[A-Z\d_]+)$/
/** Members whose keys and values are both chosen by users. */
const USER_MAPS = setOf('metaData parameters tags')
/** The health components whose details have no keys that applications choose. */
const OWN_DETAILS = setOf(
  'backup cluster consensus db diskSpace localEventStore peers raft retention storageQuota tls upgrade'
)
/** The labels that any metric may have, besides its public ones. */
const COMMON_LABELS = setOf('axonserver context le overflow quantile')

const SECRET_PROPERTY = /password|secret|token|credentials/i
const QUANTITY = /^(true|false|-?\d{1,12}(\.\d+)? ?(ms|s|m|h|d|[kmgt]?b|%)?|)$/i
/** The properties whose values are names of nodes, contexts or plugins, paths, or fixed words. */
const SAFE_PROPERTY =
  /^logging\.level\.|[.-](name|hostname|domain|address|first|peers|contexts|plugins|storage|path|folder|directory|location|format|transport|engine|role)$/

/** Returns whether a report may contain the text of a member or a log field. `parent` is the member that holds its object, if any. */
export function isSafeText(own: OwnText, text: string, member: string, parent = ''): boolean {
  if (member === 'name' || member === 'version') return parent === '' || OWN_OBJECTS.has(parent)
  if (member === 'code') return ERROR_CODE.test(text)
  return FIXED_MEMBERS.has(member) ? own.has(text) : NAMING_MEMBERS.has(member)
}

/** Returns a copy of a JSON value that keeps its structure, numbers and booleans, but only the text of known members. */
export function redact(own: OwnText, value: unknown, member = '', parent = ''): unknown {
  if (typeof value === 'string')
    return value === '' || isSafeText(own, value, member, parent) ? value : OMITTED
  if (typeof value !== 'object' || value === null) return value
  if (USER_MAPS.has(member) || (member === 'details' && !OWN_DETAILS.has(parent))) return OMITTED
  if (Array.isArray(value)) return value.map(item => redact(own, item, member, parent))
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, redact(own, item, name, member)])
  )
}

/** Returns the samples in Prometheus's text format, without the label values that applications choose. */
export function redactMetrics(text: string): string[] {
  return text.split('\n').flatMap(line => {
    const [metric] = /^\w+/.exec(line) ?? []
    if (metric === undefined) return []
    const labels = publicLabelsOf(metric.replaceAll('_', '.'))
    return line.replace(/(\w+)="(?:\\[\s\S]|[^"\\])*"/g, (pair, label) =>
      COMMON_LABELS.has(label) || labels.has(label) ? pair : `${label}="${OMITTED}"`
    )
  })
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
