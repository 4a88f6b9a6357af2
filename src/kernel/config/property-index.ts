import { normalizeEnvVarName, normalizeKey, splitKey, withoutBrackets } from './key.js'
import { mapPropertyPrefix, type Property } from './property.js'

/** The property that a key refers to. */
export interface PropertyMatch {
  readonly property: Property
  /** The canonical name. For a map entry, `<...>` is replaced by the entry's key. */
  readonly name: string
  /** An identifier that is the same for every spelling of the key. */
  readonly id: string
  readonly viaAlias: boolean
  /** For a map entry, the remainder of the key after the prefix. */
  readonly mapKey?: string
  /** The list index, from `name[0]` or `NAME_0_`. */
  readonly index?: number
}

interface Plain {
  readonly property: Property
  readonly viaAlias: boolean
}

interface MapProperty {
  readonly property: Property
  readonly prefix: string
  /** The part of the name after the `<...>` element, such as `client-id` in `registration.<provider>.client-id`. */
  readonly suffix: string
}

/** Looks up properties by key or environment variable, in any supported spelling. */
export class PropertyIndex {
  readonly #byName = new Map<string, Property>()
  readonly #plain = new Map<string, Plain>()
  readonly #maps = new Map<string, MapProperty[]>()
  readonly #environmentPlain = new Map<string, Plain>()
  readonly #environmentMaps = new Map<string, MapProperty[]>()

  constructor(readonly properties: readonly Property[]) {
    for (const property of properties) this.#add(property)
  }

  /** Returns the property with exactly this canonical name. */
  get(name: string): Property | undefined {
    return this.#byName.get(name)
  }

  find(key: string): PropertyMatch | undefined {
    const plain = this.#plain.get(normalizeKey(key))
    if (plain !== undefined) return plainMatch(plain)
    const indexed = /^(.+)\[(\d+)\]$/.exec(key)
    const listed = indexed === null ? undefined : this.#plain.get(normalizeKey(indexed[1]!))
    if (listed !== undefined) return plainMatch(listed, Number(indexed![2]))
    return this.#findInMaps(key)
  }

  findEnvironment(variable: string): PropertyMatch | undefined {
    if (variable.includes('.')) return this.find(variable)
    const plain = this.#environmentPlain.get(normalizeEnvVarName(variable))
    if (plain !== undefined) return plainMatch(plain)
    const indexed = /^(.+?)_(\d+)_?$/.exec(variable)
    const listed = indexed === null ? undefined : this.#environmentPlain.get(normalizeEnvVarName(indexed[1]!))
    if (listed !== undefined) return plainMatch(listed, Number(indexed![2]))
    return this.#findInEnvironmentMaps(variable)
  }

  #add(property: Property): void {
    const prefix = mapPropertyPrefix(property.name)
    this.#byName.set(property.name, property)
    if (prefix === undefined) {
      for (const name of [property.name, ...(property.aliases ?? [])]) {
        const plain = { property, viaAlias: name !== property.name }
        this.#plain.set(normalizeKey(name), plain)
        this.#environmentPlain.set(normalizeEnvVarName(name), plain)
      }
    } else {
      const suffix = property.name.slice(property.name.indexOf('>') + 2)
      const map = { property, prefix, suffix }
      append(this.#maps, normalizeKey(prefix), map)
      append(this.#environmentMaps, normalizeEnvVarName(prefix), map)
    }
  }

  #findInMaps(key: string): PropertyMatch | undefined {
    const elements = splitKey(key)
    const last = elements.at(-1)!
    // A number directly after a map's prefix is a key, not an index.
    const isIndex = /^\[\d+\]$/.test(last) && !this.#maps.has(normalizeKey(elements.slice(0, -1).join('.')))
    const index = elements.length > 2 && isIndex ? Number(last.slice(1, -1)) : undefined
    if (index !== undefined) elements.pop()
    for (let length = elements.length - 1; length > 0; length--) {
      const maps = this.#maps.get(normalizeKey(elements.slice(0, length).join('.')))
      if (maps === undefined) continue
      const rest = elements.slice(length)
      for (const map of maps) {
        if (map.suffix === '') return mapMatch(map, rest.map(withoutBrackets).join('.'), index)
        const fits = rest.length === 2 && normalizeKey(rest[1]!) === normalizeKey(map.suffix)
        if (fits) return mapMatch(map, withoutBrackets(rest[0]!), index)
      }
    }
    return undefined
  }

  #findInEnvironmentMaps(variable: string): PropertyMatch | undefined {
    for (let end = variable.lastIndexOf('_'); end > 0; end = variable.lastIndexOf('_', end - 1)) {
      const maps = this.#environmentMaps.get(normalizeEnvVarName(variable.slice(0, end)))
      if (maps === undefined) continue
      const rest = variable.slice(end + 1).toLowerCase()
      for (const map of maps) {
        if (map.suffix === '') {
          if (/[a-z0-9]/.test(rest)) return mapMatch(map, rest.replaceAll('_', '.'))
          continue
        }
        const [key = '', ...tail] = rest.split('_')
        if (normalizeEnvVarName(tail.join('')) === normalizeEnvVarName(map.suffix)) return mapMatch(map, key)
      }
    }
    return undefined
  }
}

function append<T>(map: Map<string, T[]>, key: string, value: T): void {
  map.set(key, [...(map.get(key) ?? []), value])
}

function plainMatch({ property, viaAlias }: Plain, index?: number): PropertyMatch {
  return { property, name: property.name, id: property.name, viaAlias, ...(index !== undefined && { index }) }
}

function mapMatch({ property, prefix, suffix }: MapProperty, key: string, index?: number): PropertyMatch {
  const mapKey = suffix === '' ? key : `${key}.${suffix}`
  // Environment variables do not preserve dots, dashes or case, so by default map keys are compared without them.
  const id = `${property.name} ${property.hasExactKeys ? key : normalizeEnvVarName(key)}`
  return {
    property,
    name: `${prefix}.${mapKey}`,
    id,
    viaAlias: false,
    mapKey,
    ...(index !== undefined && { index })
  }
}
