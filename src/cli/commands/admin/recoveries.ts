import type { RecoveryRecord } from '../../../cluster/index.js'
import type { AdminCommand } from './admin-command.js'

export const recoveries: AdminCommand = {
  name: 'recoveries',
  group: 'Cluster',
  summary: 'list past quorum-loss recoveries and the events that each preserved',
  options: [],
  example: 'recoveries',
  run: (_args, client) =>
    client.list<RecoveryRecord>(
      '/v1/recoveries',
      all => all.map(formatRecovery).join('') || 'No quorum-loss recovery has taken place.\n'
    )
}

function formatRecovery({ atMs, by, node, without, lostCluster, contexts }: RecoveryRecord): string {
  const what = lostCluster === undefined ? 'contexts' : `the cluster ${lostCluster}`
  return [
    `${new Date(atMs).toISOString()} ${node} continued ${what} without ${without.join(', ')}, requested by ${by}\n`,
    ...contexts.map(({ name, lastToken }) => `  ${name}: complete up to token ${lastToken}\n`)
  ].join('')
}
