import { ADDRESS_FORMATS, parseAddress } from '../address.js'
import { mapPropertyPrefix } from './property.js'
import type { PropertyIndex } from './property-index.js'
import { describeProperty, type ResolvedProperty } from './resolved-values.js'
import type { ConfigurationSource, RawEntry } from './sources/source.js'
import { suggestName } from './suggestion.js'

export interface UnknownKeys {
  readonly warnings: readonly string[]
  readonly others: readonly string[]
}

/** Maximum number of suggestions per startup, because each takes a millisecond or two to compute. */
const SUGGESTIONS_MAX = 20

/** Finds unknown keys. Other programs may share the files, so only keys under `axoniq` or `myelin` cause a warning. */
export function findUnknownKeys(sources: readonly ConfigurationSource[], index: PropertyIndex): UnknownKeys {
  const warnings: string[] = []
  const others: string[] = []
  for (const entry of sources.flatMap(source => source.unknown)) {
    if (!/^(axoniq|myelin)([._-]|$)/i.test(entry.key)) others.push(`${entry.key} (${entry.where})`)
    else warnings.push(describe(entry, warnings.length < SUGGESTIONS_MAX ? index : undefined))
  }
  return { warnings, others }
}

function describe({ key, where }: RawEntry, index: PropertyIndex | undefined): string {
  const near = index && suggestName(key, names(index))
  const suggestion = near === undefined ? '' : ` Did you mean ${near}?`
  return `${key} (${where}) is not a known property and has no effect.${suggestion}`
}

function* names(index: PropertyIndex): Iterable<string> {
  for (const { name, aliases = [] } of index.properties) {
    if (mapPropertyPrefix(name) === undefined) yield name
    yield* aliases
  }
}

/** The value of this property is free text, so it may legitimately mention another property. */
const DESCRIPTION = 'info.app.description'
const FIRST_NODE = 'axoniq.axonserver.autocluster.first'
const KEY_CHARACTERS_MAX = 120
/** Maximum number of equals signs to examine in one value. */
const ASSIGNMENTS_MAX = 8

/** Yields errors that type checks miss: a value that contains the next property (a missing line break), or an invalid address. */
export function* findMalformedValues(
  set: Iterable<ResolvedProperty>,
  index: PropertyIndex
): Generator<string> {
  for (const property of set) {
    const { match, text, where } = property
    const embedded = match.name === DESCRIPTION ? undefined : propertyIn(text, index)
    if (embedded !== undefined) {
      yield `The value of ${match.name} (${where}) contains the property ${embedded}. Put each property on its own line.`
    } else if (match.name === FIRST_NODE && text !== '' && parseAddress(text) === undefined) {
      yield `${describeProperty(property)}; expected ${ADDRESS_FORMATS}.`
    }
  }
}

/** Finds the first property name in the text that is followed by `=`. The name may start anywhere, so every offset is tried. */
function propertyIn(text: string, index: PropertyIndex): string | undefined {
  for (const before of text.split('=', ASSIGNMENTS_MAX + 1).slice(0, -1)) {
    const [word = ''] = /[\w.[\]-]*$/.exec(before.trimEnd().slice(-KEY_CHARACTERS_MAX)) ?? []
    for (let key = word; /[._]/.test(key); key = key.slice(1)) {
      const match = index.findEnvironment(key)
      if (match !== undefined) return match.property.name
    }
  }
  return undefined
}

const CONTROL_CHARACTER = /\p{Cc}/u
/** Matches paths such as `C:data`, which almost certainly lost the backslash after the colon. */
const DRIVE_WITHOUT_SEPARATOR = /^[A-Za-z]:[^\\/]/

/**
 * Yields warnings for Windows paths whose backslashes were parsed as escapes. A properties file reads `\n` as a line break and `\d` as
 * `d`, so `C:\new` and `C:\data` end up as the wrong directories.
 */
export function* findUnescapedWindowsPaths(set: Iterable<ResolvedProperty>): Generator<string> {
  for (const property of set) {
    const { type, noEffect } = property.match.property
    if (type !== 'path' || noEffect !== undefined) continue
    if (CONTROL_CHARACTER.test(property.text) || DRIVE_WITHOUT_SEPARATOR.test(property.text))
      yield `${describeProperty(property)}, which is probably not the intended path. Use / instead of \\ in paths.`
  }
}
