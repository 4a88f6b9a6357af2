import { CONVERSION_RISKS } from '../../../api/index.js'
import { groupBy } from '../../../kernel/index.js'
import type { AdminClient } from './admin-client.js'
import { autoWidthTable, byName } from './table.js'

interface ConnectedClient {
  readonly componentName: string
  readonly context: string
  readonly axonServerNode: string
}

interface BackupAges {
  /** Absent in the response of an older release. */
  readonly contexts?: readonly { name: string; takenAtMs?: number; ageSeconds: number }[]
}

/** Returns what an operator must know before converting a context: the risks, the applications affected, and the age of the last backup. */
export async function conversionWarning(client: AdminClient, context: string): Promise<string> {
  const [clients, backups] = await Promise.all([
    client.get<ConnectedClient[]>('/v1/components/clients'),
    // The node may run without the backup plugin.
    client.get<BackupAges>('/v1/backups').catch((): BackupAges => ({}))
  ])
  return [
    `Warning: ${CONVERSION_RISKS}`,
    describeApplications(clients, context),
    describeBackup(backups, context)
  ].join('\n\n')
}

function describeApplications(clients: readonly ConnectedClient[], context: string): string {
  const connected = clients.filter(client => client.context === context)
  if (connected.length === 0) return `No application is connected to ${context} at the moment.`
  const rows = [...groupBy(connected, ({ componentName }) => componentName)]
    .sort(byName(([name]) => name))
    .map(([name, instances]) => [
      name,
      instances.length,
      [...new Set(instances.map(({ axonServerNode }) => axonServerNode))].sort().join(',')
    ])
  const table = autoWidthTable([['Application', 'Instances', 'Nodes'], ...rows]).trimEnd()
  return `These applications are connected to ${context}:\n${table}`
}

function describeBackup({ contexts }: BackupAges, context: string): string {
  const backup = contexts?.find(({ name }) => name === context)
  if (backup === undefined)
    return `The age of the last backup of ${context} is unknown. Make sure that you have one.`
  if (backup.takenAtMs === undefined)
    return `No backup of ${context} is known. Create one first with "myelin backup create".`
  return `The last backup of ${context} is ${formatAge(backup.ageSeconds)} old (${new Date(backup.takenAtMs).toISOString()}).`
}

function formatAge(seconds: number): string {
  if (seconds < 120) return `${seconds} s`
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} minutes`
  return seconds < 2 * 86_400 ? `${Math.floor(seconds / 3600)} hours` : `${Math.floor(seconds / 86_400)} days`
}
