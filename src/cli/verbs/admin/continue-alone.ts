import type { RecoveryPreview, ReplicaSummary } from '../../../cluster/index.js'
import type { AdminCall } from './admin-call.js'
import type { AdminCommand, GivenOptions } from './admin-command.js'
import { askForName } from './confirm-name.js'
import { parameters } from './members.js'
import { fittedTable } from './table.js'

/** Timeout for the preview, for which the node queries all other nodes. */
const PREVIEW_MS_MAX = 30_000

export const continueAlone: AdminCommand = {
  name: 'continue-alone',
  group: 'Cluster',
  summary: 'recover from permanent quorum loss, using the data of one surviving node',
  description:
    'Send this command to the surviving node. It shows which data the node has and what may be lost, and asks for confirmation before it changes anything. Read about quorum loss in docs/operations.md first.',
  options: [
    { flags: '-c, --context <name>', description: 'recover only this context (default: the whole cluster)' },
    {
      flags: '-g, --replication-group <name>',
      description: 'recover only the contexts of this replication group'
    },
    { flags: '--dry-run', description: 'show what would happen without changing anything' },
    { flags: '--yes', description: 'skip the confirmation prompt' }
  ],
  example: 'continue-alone --dry-run',
  run: async (given, call) => steps(given, call)
}

async function* steps(given: GivenOptions, call: AdminCall): AsyncGenerator<string> {
  const scope = { context: given.text('context'), replicationGroup: given.text('replication-group') }
  const part = scope.context ?? scope.replicationGroup
  const preview = await call.get<RecoveryPreview>(
    `/v1/recoveries/preview${parameters(scope)}`,
    PREVIEW_MS_MAX
  )
  const { node, cluster, without, copies, warnings } = preview
  yield call.isJson
    ? `${JSON.stringify(preview)}\n`
    : `${node} would continue ${part ?? 'the whole cluster'} without ${without.join(', ')}. Its replicas:\n${tableOf(copies)}${warnings.join('\n')}\n`
  if (given.has('dry-run')) return
  if (!given.has('yes'))
    await askForName(node, `This cannot be undone. Type ${node} to confirm, or use --yes: `)
  const answer = await call.change('POST', '/v1/recoveries', { ...scope, node, cluster })
  yield call.isJson
    ? `${answer}\n`
    : outcomeOf(node, JSON.parse(answer) as ReplicaSummary[], part === undefined)
}

function tableOf(copies: readonly ReplicaSummary[]): string {
  return fittedTable([
    ['Context', 'Last token', 'Newest event', 'Undecided entries'],
    ...copies.map(({ context, lastToken, newestEventMs = Number.NaN, undecidedEntries }) => [
      context,
      lastToken,
      new Date(newestEventMs).toJSON() ?? '-',
      undecidedEntries
    ])
  ])
}

function outcomeOf(node: string, copies: readonly ReplicaSummary[], isCluster: boolean): string {
  const next = isCluster
    ? 'Start the other nodes with empty data directories, and register them'
    : 'Add members with add-node-to-context'
  const contexts = copies.length === 1 ? copies[0]!.context : `${copies.length} contexts`
  return `${node} now has the only replica of ${contexts}. ${next}.\nReset every projection that has read beyond these tokens.\n`
}
