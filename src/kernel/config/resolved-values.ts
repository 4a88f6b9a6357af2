import { parseList } from './formats.js'
import { normalizeKey } from './key.js'
import {
  expandPlaceholders,
  PlaceholderError,
  type PlaceholderResolver,
  type PlaceholderValue
} from './placeholders.js'
import type { PropertyIndex } from './property-index.js'
import type { ConfigurationSource, MatchedEntry, RawEntry } from './sources/source.js'

/** An explicitly set property, with its placeholders expanded. In `text`, list items are joined with commas. */
export interface ResolvedProperty extends MatchedEntry, PlaceholderValue {}

/** Returns `name is "value" (source)`, the start of a message about a property. A secret value is hidden. */
export function describeProperty({ match, text, where, secret }: ResolvedProperty): string {
  return `${match.name} is ${secret ? 'a hidden value' : JSON.stringify(text)} (${where})`
}

export interface ResolvedValues {
  readonly set: ReadonlyMap<string, ResolvedProperty>
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
  /** Returns the value of an unknown key, with placeholders expanded where possible. A flag without a value yields `true`. */
  textOf(entry: RawEntry): string
}

/** Merges the sources key by key. Later sources take precedence. */
export function mergeSources(sources: readonly ConfigurationSource[]): Map<string, MatchedEntry> {
  const merged = new Map<string, MatchedEntry>()
  for (const { matched } of sources) {
    for (const entry of matched) {
      const before = merged.get(entry.match.id)
      // Keep the map key as the first source spelled it. An override from an environment variable would otherwise turn it into lowercase.
      merged.set(entry.match.id, before === undefined ? entry : { ...entry, match: before.match })
    }
  }
  return merged
}

/** Merges the sources and expands the placeholders in their values. */
export function resolveValues(
  sources: readonly ConfigurationSource[],
  index: PropertyIndex,
  env: NodeJS.ProcessEnv
): ResolvedValues {
  const resolution = new Resolution(mergeSources(sources), freeKeys(sources), index, env)
  return resolution.run()
}

/** Resolves one list property before the whole configuration has been read. If given, `entry` overrides the value from `sources`. */
export function resolveList(
  sources: readonly ConfigurationSource[],
  name: string,
  index: PropertyIndex,
  env: NodeJS.ProcessEnv,
  entry?: MatchedEntry
): readonly string[] {
  const last: ConfigurationSource = { unknown: [], problems: [], matched: entry === undefined ? [] : [entry] }
  return toList(resolveValues([...sources, last], index, env).set.get(name)?.value ?? [])
}

export function toList(value: string | readonly string[]): readonly string[] {
  return typeof value === 'string' ? parseList(value) : value
}

/** Returns the entries whose keys are not known properties. Placeholders may still refer to these keys. */
function freeKeys(sources: readonly ConfigurationSource[]): Map<string, RawEntry> {
  return new Map(sources.flatMap(({ unknown }) => unknown).map(entry => [normalizeKey(entry.key), entry]))
}

class Resolution implements PlaceholderResolver {
  readonly #done = new Map<string, PlaceholderValue & { readonly value: string | readonly string[] }>()
  readonly #problems: string[] = []
  readonly #warnings: string[] = []

  constructor(
    private readonly merged: ReadonlyMap<string, MatchedEntry>,
    private readonly free: ReadonlyMap<string, RawEntry>,
    private readonly index: PropertyIndex,
    private readonly env: NodeJS.ProcessEnv
  ) {}

  run(): ResolvedValues {
    const set = new Map<string, ResolvedProperty>()
    for (const [id, entry] of this.merged) {
      try {
        const expanded = this.#expand(id, entry, [])
        if (countsAsSet(entry, expanded.value)) set.set(id, { ...entry, ...expanded })
      } catch (error) {
        if (!(error instanceof PlaceholderError)) throw error
        this.#problems.push(`${entry.match.name} (${entry.where}): ${error.message}.`)
      }
    }
    return {
      set,
      problems: this.#problems,
      warnings: [...this.#warnings],
      textOf: entry => this.#textOf(entry)
    }
  }

  #textOf({ value = 'true', ...entry }: RawEntry): string {
    try {
      return this.#expandFree({ ...entry, value }, []).text.trim()
    } catch (error) {
      if (!(error instanceof PlaceholderError)) throw error
      return [value].flat().join(',')
    }
  }

  set(name: string, chain: readonly string[]): PlaceholderValue | undefined {
    const match = this.index.find(name)
    const entry = match && this.merged.get(match.id)
    if (entry !== undefined) return this.#expand(match!.id, entry, chain)
    const free = this.free.get(normalizeKey(name))
    if (free !== undefined) return this.#expandFree(free, chain)
    const variable = this.env[name]
    return variable === undefined ? undefined : { text: variable, secret: isSecretName(name) }
  }

  builtIn(name: string): string | undefined {
    const match = this.index.find(name)
    return match?.property.default ?? undefined
  }

  #expand(id: string, entry: MatchedEntry, chain: readonly string[]) {
    const done = this.#done.get(id)
    if (done !== undefined) return done
    const { match, where } = entry
    const inside = enter(chain, match.name)
    let secret = match.property.sensitive === true
    const tidy = (text: string) => (match.property.sensitive ? text : text.trim())
    const expand = (written: string) => {
      const expansion = expandPlaceholders(written, this, inside)
      for (const name of expansion.unresolved) this.#warnUnresolved(match.name, where, name)
      secret ||= expansion.secret
      return tidy(expansion.text)
    }
    const value = typeof entry.value === 'string' ? expand(entry.value) : entry.value.map(expand)
    const result = { value, text: typeof value === 'string' ? value : value.join(','), secret }
    this.#done.set(id, result)
    return result
  }

  #expandFree({ key, value, where }: RawEntry, chain: readonly string[]): PlaceholderValue {
    const written = [value ?? ''].flat().join(',')
    const expansion = expandPlaceholders(written, this, enter(chain, key))
    for (const name of expansion.unresolved) this.#warnUnresolved(key, where, name)
    return { text: expansion.text, secret: expansion.secret || isSecretName(key) }
  }

  #warnUnresolved(key: string, where: string, name: string): void {
    this.#warnings.push(
      `${key} (${where}): \${${name}} matches no property or environment variable, so it is used literally.`
    )
  }
}

function enter(chain: readonly string[], name: string): readonly string[] {
  if (chain.includes(name)) {
    throw new PlaceholderError(`circular placeholder reference: ${[...chain, name].join(' -> ')}`)
  }
  return [...chain, name]
}

/** An empty value (`name=`) sets a list or a non-secret string to empty. For every other type, it leaves the property unset. */
function countsAsSet({ match }: MatchedEntry, value: string | readonly string[]): boolean {
  const { type, sensitive = false } = match.property
  return value !== '' || type === 'list' || (type === 'string' && !sensitive)
}

function isSecretName(name: string): boolean {
  return /passw|secret|token|credential|private|key$/i.test(name)
}
