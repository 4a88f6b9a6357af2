import { describeOutgoingUrls, describeRestore } from '../../../../src/cli/commands/admin/confirm-restore.js'
import { BackedUpMetadata, type RestoreInventory } from '../../../../src/cluster/index.js'
import { escapeLine, formatList } from '../../../../src/kernel/index.js'
import type { Manifest } from '../manifest.js'

const NODES_SHOWN_MAX = 20
const NAME_CHARACTERS_MAX = 100

/** Says which administrators and outgoing URLs a restore installs. `names` maps the restored contexts to their new names. */
export function describeInstalled(
  manifest: Manifest,
  names: ReadonlyMap<string, string>,
  isIntoCluster: boolean
): { readonly installed: RestoreInventory; readonly lines: string[] } {
  const metadata = new BackedUpMetadata(manifest.admin)
  if (isIntoCluster) {
    const installed = metadata.inventoryOfStores({ backup: manifest, names })
    return { installed, lines: describeOutgoingUrls(installed) }
  }
  const installed = metadata.inventoryOfCluster({ backup: manifest, names })
  return { installed, lines: describeRestore(installed) }
}

/** Says what to do after a backup has been restored as a new cluster on `node`. */
export function nextSteps(manifest: Manifest, names: ReadonlyMap<string, string>, node: string): string[] {
  const plans = new BackedUpMetadata(manifest.admin).plannedRoles(names, node)
  const start =
    'The node is restored. Start it, review the list above, and confirm it with "myelin confirm-restore".'
  const awaited = [...new Set(plans.filter(plan => plan.role && !plan.isStandIn).map(plan => plan.node))]
  if (awaited.length === 0) return [start]
  const shown = awaited.slice(0, NODES_SHOWN_MAX).map(name => escapeLine(name.slice(0, NAME_CHARACTERS_MAX)))
  if (awaited.length > shown.length) shown.push(`${awaited.length - shown.length} more`)
  return [
    start,
    `Start ${formatList(shown)} with empty data directories, and keep the old ones, which may hold later events. Each node gets its former roles when it joins. If one will not return, run "myelin unregister-node" with its name.`,
    ...(plans.some(plan => plan.isStandIn && plan.node === node && plan.role !== 'PRIMARY')
      ? [`Where ${node} was not a PRIMARY, it is one only until all former primaries have joined.`]
      : [])
  ]
}
