import { resolve } from 'node:path'
import type { Settings } from '../settings.js'
import type { PropertyValue } from './formats.js'
import { type InternalPropertyType, mapPropertyPrefix, type Property } from './property.js'
import type { PropertyIndex } from './property-index.js'
import type { ResolvedProperty } from './resolved-values.js'

export interface SettingsContents {
  readonly index: PropertyIndex
  readonly values: ReadonlyMap<string, PropertyValue | null>
  readonly set: ReadonlyMap<string, ResolvedProperty>
  /** The base directory for relative paths. */
  readonly cwd: string
}

/** Implements `Settings` on top of the validated values. */
export class SettingsView implements Settings {
  readonly #maps = new Map<string, Map<string, string>>()

  constructor(private readonly contents: SettingsContents) {
    for (const { name } of contents.index.properties) {
      const prefix = mapPropertyPrefix(name)
      if (prefix !== undefined) this.#maps.set(prefix, new Map())
    }
    for (const { match, value } of contents.set.values()) {
      const { name, property, mapKey } = match
      if (mapKey === undefined) continue
      const text = String(contents.values.get(name) ?? value)
      this.#maps
        .get(mapPropertyPrefix(property.name)!)!
        .set(mapKey, property.type === 'path' ? this.#absolute(text) : text)
    }
  }

  number(name: string): number {
    const value = this.optionalNumber(name)
    if (value === undefined)
      throw new Error(`${name} is not set and has no default; read it with optionalNumber()`)
    return value
  }

  optionalNumber(name: string): number | undefined {
    return this.#read(name, ['int', 'float', 'duration', 'dataSize']) as number | undefined
  }

  boolean(name: string): boolean {
    return (this.#read(name, ['boolean', 'switch']) ?? false) as boolean
  }

  string(name: string): string | undefined {
    const value = this.#read(name, ['string', 'path', 'choice']) as string | undefined
    return value !== undefined && this.#property(name).type === 'path' ? this.#absolute(value) : value
  }

  list(name: string): readonly string[] {
    return (this.#read(name, ['list', 'durationList']) ?? []) as readonly string[]
  }

  map(prefix: string): ReadonlyMap<string, string> {
    const map = this.#maps.get(prefix)
    if (map === undefined) throw new Error(`unknown map property ${prefix}`)
    return map
  }

  paths(): readonly string[] {
    const named = this.contents.index.properties
      .filter(({ type }) => type === 'path')
      .flatMap(({ name }) => {
        const prefix = mapPropertyPrefix(name)
        return prefix === undefined ? (this.string(name) ?? []) : [...this.map(prefix).values()]
      })
    return [this.#absolute('config'), ...named]
  }

  isSet(name: string): boolean {
    return this.contents.set.has(this.#property(name).name)
  }

  #read(name: string, types: readonly InternalPropertyType[]): PropertyValue | undefined {
    const property = this.#property(name)
    if (!types.includes(property.type))
      throw new Error(`${name} is of type ${property.type}; use the matching getter`)
    const value = this.contents.values.get(name) ?? undefined
    return value === undefined && property.inherits !== undefined
      ? this.#read(property.inherits, types)
      : value
  }

  #property(name: string): Property {
    const property = this.contents.index.get(name)
    if (property === undefined) throw new Error(`unknown property ${name}`)
    return property
  }

  #absolute(path: string): string {
    return resolve(this.contents.cwd, path.replace(/^file:(\/\/)?/, ''))
  }
}
