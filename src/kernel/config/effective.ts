import { token } from '../di/token.js'
import { mapPropertyPrefix, type Property } from './property.js'
import type { ResolvedProperty } from './resolved-values.js'

export interface EffectiveProperty {
  readonly name: string
  /** The value, with secrets masked as `******`. Undefined if the property is unset and has no default. */
  readonly value: string | undefined
  /** Where the value was set, `default`, or `memory limit` for a default that was lowered. */
  readonly source: string
}

/** The effective configuration, as shown to operators. */
export interface ConfigurationReport {
  /** Returns every property with its value and source. Secrets are masked. */
  effective(): readonly EffectiveProperty[]
}

export const ConfigurationReport = token<ConfigurationReport>('kernel/ConfigurationReport@1')

export const SECRET_MASK = '******'

export function effectiveProperties(
  properties: readonly Property[],
  set: ReadonlyMap<string, ResolvedProperty>,
  lowered: ReadonlyMap<string, number> = new Map(),
  raised: ReadonlyMap<string, number> = new Map()
): EffectiveProperty[] {
  const result: EffectiveProperty[] = []
  for (const [name, value] of lowered) result.push({ name, value: String(value), source: 'memory limit' })
  for (const [name, value] of raised) result.push({ name, value: String(value), source: 'default' })
  for (const { match, text, where, secret } of set.values())
    result.push({ name: match.name, value: secret ? SECRET_MASK : withoutPassword(text), source: where })
  const names = new Set(result.map(({ name }) => name))
  for (const property of properties) {
    if (mapPropertyPrefix(property.name) === undefined && !names.has(property.name)) {
      result.push({ name: property.name, value: defaultOf(property, result), source: 'default' })
    }
  }
  return result.sort((a, b) => (a.name < b.name ? -1 : 1))
}

function defaultOf(property: Property, set: readonly EffectiveProperty[]): string | undefined {
  if (property.defaultText !== undefined) return undefined
  if (property.default !== null)
    return property.sensitive && property.default !== '' ? SECRET_MASK : property.default
  if (property.inherits === undefined) return undefined
  return set.find(({ name }) => name === property.inherits)?.value
}

/** Masks the password in URLs of the form `scheme://user:password@host`. */
function withoutPassword(text: string): string {
  return text.replace(/(:\/\/[^/@\s:]*:)[^/\s]*@/g, `$1${SECRET_MASK}@`)
}
