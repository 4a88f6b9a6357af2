import { mapPropertyPrefix } from './property.js'
import type { PropertyIndex } from './property-index.js'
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
