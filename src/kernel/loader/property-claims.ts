import { normalizeKey } from '../config/key.js'
import { PROPERTY_TABLE } from '../config/property-table.js'
import { KernelError } from '../kernel-error.js'
import type { Plugin, PropertyDeclaration } from '../plugin.js'
import type { AddOnProperty } from './add-ons.js'

interface Claim {
  readonly name: string
  readonly owner: string
}

/**
 * Collects the properties that third-party plugins declare; those of the add-ons are known already. Throws KERNEL_PROPERTY_CLASH if Myelin or
 * another plugin already owns a name.
 */
export function collectPluginProperties(
  plugins: readonly Plugin[],
  ofAddOns: readonly AddOnProperty[] = []
): PropertyDeclaration[] {
  rejectSharedOwnership(plugins)
  const isKnown = (owner: string, name: string) =>
    ofAddOns.some(one => one.plugin === owner && one.name === name)
  const added = plugins.flatMap(({ name: owner, config = [] }) =>
    config.filter(({ name }) => !isKnown(owner, name)).map(declaration => ({ owner, declaration }))
  )
  if (added.length === 0) return []
  const owners = new Map<string, string>([
    ...builtInNames().map(name => [normalizeKey(name), 'Myelin'] as const),
    ...ofAddOns.map(({ name, plugin }) => [normalizeKey(name), plugin] as const)
  ])
  for (const { owner, declaration } of added) {
    const other = owners.get(normalizeKey(declaration.name))
    if (other !== undefined) throw clash({ name: declaration.name, owner }, other)
    owners.set(normalizeKey(declaration.name), owner)
  }
  return added.map(({ declaration }) => declaration)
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
