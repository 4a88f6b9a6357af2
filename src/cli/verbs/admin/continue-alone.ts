import type { RecoveryPreview, ReplicaSummary } from '../../../cluster/index.js'
import type { AdminCall } from './admin-call.js'
import type { AdminCommand, GivenOptions } from './admin-command.js'
import { askForName } from './confirm-name.js'
import { parameters } from './members.js'
import { fittedTable } from './table.js'

/** The node waits for the answers of all others. */
const PREVIEW_MS_MAX = 30_000

export const continueAlone: AdminCommand = {
  name: 'continue-alone',
  group: 'Cluster',
  summary: 'go on with the data of one node when a majority is lost for good',
  description:
    'Send it to the surviving node. It shows what this node has and what may be missing, and asks before it changes anything. Read "A majority lost for good" in docs/operations.md first.',
  options: [
    { flags: '-c, --context <name>', description: 'only this context; default: the whole cluster' },
    { flags: '-g, --replication-group <name>', description: 'only the contexts of this group' },
    { flags: '--dry-run', description: 'only show what would happen' },
    { flags: '--yes', description: 'do not ask' }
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
    : `${node} would continue ${part ?? 'the whole cluster'} without ${without.join(', ')}. It has:\n${tableOf(copies)}${warnings.join('\n')}\n`
  if (given.has('dry-run')) return
  if (!given.has('yes'))
    await askForName(node, `This cannot be undone. Type ${node} to go on, or give --yes: `)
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
    ? 'Start the other nodes empty, and register them'
    : 'Add members with add-node-to-context'
  const contexts = copies.length === 1 ? copies[0]!.context : `${copies.length} contexts`
  return `${node} now has the only copy of ${contexts}. ${next}.\nReset every projection that has read beyond these tokens.\n`
}
