import { describeOutgoingUrls, describeRestore } from '../../../../src/cli/commands/admin/confirm-restore.js'
import { BackedUpMetadata, type RestoreInventory } from '../../../../src/cluster/index.js'
import { escapeLine, formatList } from '../../../../src/kernel/index.js'
import type { Manifest } from '../manifest.js'
import type { BackupSettings } from '../properties.js'

const ACCESS_CONTROL = 'axoniq.axonserver.accesscontrol.enabled'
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

/** Says where the node's properties, which no backup has, probably are not what the operator wants. */
export function checkProperties(settings: BackupSettings, installed: RestoreInventory): string[] {
  const lines: string[] = []
  const hasAccounts = installed.administrators.length + installed.otherAccounts > 0
  if (hasAccounts && !settings.boolean(ACCESS_CONTROL))
    lines.push(
      `ACCESS CONTROL IS OFF: callers need no token or password until you set ${ACCESS_CONTROL}=true.`
    )
  const destination = settings.string('myelin.backup.destination')
  if (destination && settings.string('myelin.backup.schedule'))
    lines.push(
      `The node will back up to ${destination}. If this is a rehearsal, remove myelin.backup.schedule first.`
    )
  return lines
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
    `Start ${formatList(shown)} with empty data directories, and let them join: each gets its former roles. Keep the old directories, which may hold later events. If a node will not return, run "myelin unregister-node" with its name.`,
    ...(plans.some(plan => plan.isStandIn && plan.node === node && plan.role !== 'PRIMARY')
      ? [`Until the former primaries have joined, ${node} stands in for them.`]
      : [])
  ]
}
