import type { PropertyDeclaration } from '../plugin.js'
import type { PluginSettings } from '../settings.js'
import type { Property } from './property.js'
import { PropertyIndex } from './property-index.js'
import type { ResolvedProperty } from './resolved-values.js'
import { validateProperties } from './schema.js'
import { SettingsView } from './settings-view.js'

export function fromDeclaration({ default: value = null, ...rest }: PropertyDeclaration): Property {
  return { ...rest, group: 'Plugins', default: value === null ? null : String(value) }
}

/** Validates values that were not read from a configuration source. Names must be exact, and placeholders are not expanded. */
export function declaredSettings(
  declarations: readonly PropertyDeclaration[],
  texts: Readonly<Record<string, string>>,
  cwd: string
): { readonly settings: PluginSettings; readonly problems: readonly string[] } {
  const index = new PropertyIndex(declarations.map(fromDeclaration))
  const set = new Map<string, ResolvedProperty>()
  const unknown: string[] = []
  for (const [name, text] of Object.entries(texts)) {
    const property = index.get(name)
    if (property === undefined) {
      const known = declarations.map(declared => declared.name).join(', ') || 'none'
      unknown.push(`${name} is not a property of the plugin, which has ${known}.`)
      continue
    }
    const match = { property, name, id: name, viaAlias: false }
    set.set(name, {
      match,
      value: text,
      text,
      where: 'context configuration',
      secret: property.sensitive === true
    })
  }
  const { values, problems } = validateProperties(index.properties, set.values())
  return { settings: new SettingsView({ index, values, set, cwd }), problems: [...unknown, ...problems] }
}
