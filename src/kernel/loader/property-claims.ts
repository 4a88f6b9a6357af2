import { normalizeKey } from '../config/key.js'
import { PROPERTY_TABLE } from '../config/property-table.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin, PropertyDeclaration } from '../plugin.js'

interface Claim {
  readonly name: string
  readonly owner: string
}

/** Collects the properties that plugins declare. Throws KERNEL_PROPERTY_CLASH if Myelin or another plugin already owns a name. */
export function collectPluginProperties(plugins: readonly Plugin[]): PropertyDeclaration[] {
  rejectSharedOwnership(plugins)
  if (plugins.every(({ config = [] }) => config.length === 0)) return []
  const known = new Map<string, string>(builtInNames().map(name => [normalizeKey(name), 'Myelin']))
  for (const plugin of plugins) {
    for (const { name } of plugin.config ?? []) {
      const owner = known.get(normalizeKey(name))
      if (owner !== undefined) throw clash({ name, owner: plugin.name }, owner)
      known.set(normalizeKey(name), plugin.name)
    }
  }
  return plugins.flatMap(({ config = [] }) => config)
}

function builtInNames(): string[] {
  return PROPERTY_TABLE.flatMap(({ name, aliases = [] }) => [name, ...aliases])
}

/** Throws if the `owns` lists of two plugins overlap. An entry is a built-in property name or a prefix ending in a dot. */
function rejectSharedOwnership(plugins: readonly Plugin[]): void {
  const claims: Claim[] = []
  for (const { name: owner, owns = [] } of plugins) {
    for (const name of owns) {
      const other = claims.find(claim => claim.owner !== owner && overlap(claim.name, name))
      if (other !== undefined) throw clash({ name, owner }, other.owner)
      claims.push({ name, owner })
    }
  }
}

function overlap(a: string, b: string): boolean {
  return a === b || (a.endsWith('.') && b.startsWith(a)) || (b.endsWith('.') && a.startsWith(b))
}

function clash({ name, owner: plugin }: Claim, owner: string): KernelError {
  return new KernelError('KERNEL_PROPERTY_CLASH', { property: name, plugin, owner })
}
