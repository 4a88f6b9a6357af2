import { mapPrefix } from './property.js'
import type { PropertyIndex } from './property-index.js'
import type { RawEntry, Source } from './sources/source.js'
import { nearestName } from './suggestion.js'

export interface UnknownKeys {
  readonly warnings: readonly string[]
  readonly others: readonly string[]
}

/** Most suggestions in one start: finding one takes a millisecond or two. */
const SUGGESTIONS_MAX = 20

/** Keys that are no property. Only those below `axoniq` and `myelin` get a warning: files also hold keys of other programs. */
export function unknownKeys(sources: readonly Source[], index: PropertyIndex): UnknownKeys {
  const warnings: string[] = []
  const others: string[] = []
  for (const entry of sources.flatMap(source => source.unknown)) {
    if (!/^(axoniq|myelin)([._-]|$)/i.test(entry.key)) others.push(`${entry.key} (${entry.where})`)
    else warnings.push(describe(entry, warnings.length < SUGGESTIONS_MAX ? index : undefined))
  }
  return { warnings, others }
}

function describe({ key, where }: RawEntry, index: PropertyIndex | undefined): string {
  const near = index && nearestName(key, names(index))
  const question = near === undefined ? '' : ` Did you mean ${near}?`
  return `${key} (${where}) is not a property that this server knows, and has no effect.${question}`
}

function* names(index: PropertyIndex): Iterable<string> {
  for (const { name, aliases = [] } of index.properties) {
    if (mapPrefix(name) === undefined) yield name
    yield* aliases
  }
}
