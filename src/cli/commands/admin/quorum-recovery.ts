import type { RecoveryPreview, RecoveryRecord, ReplicaSummary } from '../../../cluster/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { ParsedArguments } from '../../options.js'
import type { AdminClient } from './admin-client.js'
import { queryString } from './members.js'
import { confirmName } from './prompts.js'
import { autoWidthTable } from './table.js'

/** Timeout for the preview. It is long because the node queries all other nodes. */
const PREVIEW_MS_MAX = 30_000

export const quorumRecovery: AdminCommand = {
  name: 'continue-alone',
  summary: 'recover from permanent quorum loss, using the data of one surviving node',
  description:
    'Send this command to the surviving node. The command shows which data the node has and what may be lost, and asks for confirmation before it changes anything. Read docs/how-to/recover-from-quorum-loss.md first.',
  options: [
    { flags: '-c, --context <name>', description: 'recover only this context (default: the whole cluster)' },
    {
      flags: '-g, --replication-group <name>',
      description: 'recover only the contexts of this replication group'
    },
    { flags: '--dry-run', description: 'show what would happen without changing anything' }
  ],
  example: 'continue-alone --dry-run',
  confirmation: () => 'after-preview',
  run: async (args, client) => recover(args, client)
}

async function* recover(args: ParsedArguments, client: AdminClient): AsyncGenerator<string> {
  const scope = { context: args.text('context'), replicationGroup: args.text('replication-group') }
  const target = scope.context ?? scope.replicationGroup
  const preview = await client.get<RecoveryPreview>(
    `/internal/recoveries/preview${queryString(scope)}`,
    PREVIEW_MS_MAX
  )
  const { node, cluster, without, copies: replicas, warnings } = preview
  yield client.isJson
    ? `${JSON.stringify(preview)}\n`
    : `${node} would recover ${target ?? 'the whole cluster'} without ${without.join(', ')}. Its replicas:\n${replicaTable(replicas)}${warnings.join('\n')}\n`
  if (args.has('dry-run')) return
  await confirmName(args, node, 'This cannot be undone.')
  const response = await client.change('POST', '/internal/recoveries', { ...scope, node, cluster })
  yield client.isJson
    ? `${response}\n`
    : describeOutcome(node, JSON.parse(response) as ReplicaSummary[], target === undefined)
}

function replicaTable(replicas: readonly ReplicaSummary[]): string {
  return autoWidthTable([
    ['Context', 'Last token', 'Newest event', 'Undecided entries'],
    ...replicas.map(({ context, lastToken, newestEventMs = Number.NaN, undecidedEntries }) => [
      context,
      lastToken,
      new Date(newestEventMs).toJSON() ?? '-',
      undecidedEntries
    ])
  ])
}

function describeOutcome(node: string, replicas: readonly ReplicaSummary[], isCluster: boolean): string {
  const next = isCluster
    ? 'Move the data directories of the other nodes aside and keep them, start the nodes empty, and register them'
    : 'Add members with add-node-to-context'
  const contexts = replicas.length === 1 ? replicas[0]!.context : `${replicas.length} contexts`
  return `${node} now has the only replica of ${contexts}. ${next}.\nBack up and then reset every projection that has read beyond these tokens.\n`
}

export const recoveries: AdminCommand = {
  name: 'recoveries',
  summary: 'list past quorum-loss recoveries and the events that each recovery preserved',
  run: (_args, client) =>
    client.list<RecoveryRecord>(
      '/internal/recoveries',
      all => all.map(formatRecovery).join('') || 'No quorum-loss recovery has taken place.\n'
    )
}

function formatRecovery({ atMs, by, node, without, lostCluster, contexts }: RecoveryRecord): string {
  const what = lostCluster === undefined ? 'contexts' : `the cluster ${lostCluster}`
  return [
    `${new Date(atMs).toISOString()} ${node} recovered ${what} without ${without.join(', ')}, requested by ${by}\n`,
    ...contexts.map(({ name, lastToken }) => `  ${name}: complete up to token ${lastToken}\n`)
  ].join('')
}
