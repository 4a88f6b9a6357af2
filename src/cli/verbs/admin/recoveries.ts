import type { RecoveryRecord } from '../../../cluster/index.js'
import type { AdminCommand } from './admin-command.js'

export const recoveries: AdminCommand = {
  name: 'recoveries',
  group: 'Cluster',
  summary: 'list when a node has continued alone, and with which events',
  options: [],
  example: 'recoveries',
  run: (_given, call) =>
    call.list<RecoveryRecord>(
      '/v1/recoveries',
      all => all.map(textOf).join('') || 'No node has continued alone.\n'
    )
}

function textOf({ atMs, by, node, without, lostCluster, contexts }: RecoveryRecord): string {
  const what = lostCluster === undefined ? 'contexts' : `the cluster ${lostCluster}`
  return [
    `${new Date(atMs).toISOString()} ${node} continued ${what} without ${without.join(', ')}, ordered by ${by}\n`,
    ...contexts.map(({ name, lastToken }) => `  ${name}: complete up to token ${lastToken}\n`)
  ].join('')
}
