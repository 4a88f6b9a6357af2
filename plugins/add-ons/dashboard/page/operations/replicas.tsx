import type { ContextState, FindingKind, Member, NodeReport, Replica, State } from '../../state.js'
import { Heading, Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatBytes, formatCount, formatNumber, NO_VALUE, roleName } from '../format.js'
import { link } from '../route.js'
import { AdminNodeHint, isDown } from '../views/context-table.js'
import { Findings } from '../views/findings.js'
import { NodeReports } from './reports.js'

const FINDING_KINDS: readonly FindingKind[] = [
  'backupLacksContext',
  'backupMissing',
  'commitsBlocked',
  'copiesLost',
  'copyIncomplete',
  'copyLate',
  'historyForked',
  'noLeader',
  'noMajority',
  'replicaRolledBack',
  'replicaUnhealthy',
  'stateDiffers',
  'storageFailed',
  'storeHeld'
]

interface Row extends Member {
  readonly context: ContextState
  readonly report: NodeReport | undefined
  readonly replica: Replica | undefined
}

/** Shows each member's replica of each context. */
export function Replicas({ state }: { state: State }) {
  return (
    <>
      <Heading
        title="Replicas"
        note="What each node holds of each context. To change the members, open the context."
      />
      <AdminNodeHint state={state} />
      <Findings kinds={FINDING_KINDS} state={state} />
      <NodeReports state={state}>
        {reports => (
          <Table
            title="Members"
            rows={rowsOf(state, reports)}
            textOf={row => `${row.context.name} ${row.node} ${roleName(row.role)}`}
            columns={[
              {
                title: 'Context',
                cell: ({ context: { name } }) => <a href={link('contexts', { name })}>{name}</a>
              },
              { title: 'Node', cell: row => row.node },
              { title: 'Role', cell: row => roleName(row.role) },
              { title: 'State', cell: row => stateOf(row, state) },
              { title: 'Term', kind: 'numeric', cell: row => formatNumber(row.replica?.term) },
              { title: 'Applied index', kind: 'numeric', cell: row => formatNumber(row.replica?.applied) },
              { title: 'Entries behind', value: row => row.behindEntries },
              { title: 'Last token', kind: 'numeric', cell: ({ replica }) => lastTokenOf(replica) },
              { title: 'Size', value: row => row.replica?.bytes, format: formatBytes }
            ]}
          />
        )}
      </NodeReports>
    </>
  )
}

function rowsOf({ contexts }: State, reports: readonly NodeReport[]): Row[] {
  return contexts.flatMap(context =>
    context.roles.map(member => {
      const report = reports.find(({ node }) => node === member.node)
      return {
        ...member,
        context,
        report,
        replica: report?.replicas.find(row => row.context === context.name)
      }
    })
  )
}

function lastTokenOf(replica: Replica | undefined): string {
  if (replica?.lastToken === undefined) return NO_VALUE
  return replica.lastToken < 0 ? 'No events' : formatNumber(replica.lastToken)
}

function stateOf({ node, role, context, report, replica }: Row, state: State) {
  if (isDown(node, state)) return <Status is="broken">Not connected</Status>
  if (report === undefined) return <Status is="degraded">Not reporting</Status>
  const isOurs = (row: { context: string }) => row.context === context.name
  const failure = replica?.failure ?? report.scrub.closed.find(isOurs)?.reason
  if (failure !== undefined)
    return (
      <>
        <Status is="broken">Stopped</Status>
        <small>{failure}</small>
      </>
    )
  if (replica === undefined)
    return role === 'MESSAGING_ONLY' ? (
      <span class="muted">Stores no events</span>
    ) : (
      <Status is="degraded">Not open</Status>
    )
  const corrupt = report.scrub.corrupt.filter(isOurs).length
  if (corrupt > 0)
    return (
      <a class="status broken" href={link('storage')}>
        {formatCount(corrupt, 'corrupt file')}
      </a>
    )
  if (replica.state === 'leader' || replica.state === 'follower')
    return <Status is="works">{replica.state === 'leader' ? 'Leader' : 'Follower'}</Status>
  return <Status is="degraded">{replica.state === 'removed' ? 'Removed' : 'Electing a leader'}</Status>
}
