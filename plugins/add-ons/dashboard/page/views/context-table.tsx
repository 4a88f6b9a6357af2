import type { ContextState, ReplicationState, State } from '../../state.js'
import { Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatAddress, formatBytes, formatCount, formatDuration, NO_VALUE, roleName } from '../format.js'
import { link } from '../route.js'
import { processorLink } from './processor-table.js'
import { streamLink } from './stream-table.js'

export function ContextTable({ state }: { state: State }) {
  return (
    <Table
      title="Contexts"
      rows={state.contexts}
      textOf={row => `${row.name} ${row.replicationGroup} ${row.roles.map(({ node }) => node)}`}
      columns={[
        { title: 'Context', cell: nameOf },
        { title: 'Members', cell: row => <MemberList of={row} leader={row.leader} state={state} /> },
        { title: 'Slowest replica', cell: row => replicaLag(row, state) },
        { title: 'Events', value: ({ store }) => store && store.lastToken - store.firstToken + 1 },
        { title: 'Size', value: ({ store }) => store?.bytes, format: formatBytes },
        { title: 'Slowest processor', cell: row => slowestProcessor(row, state) }
      ]}
    />
  )
}

export function MemberList({
  of,
  leader,
  state
}: {
  of: ReplicationState
  leader?: string | null
  state: State
}) {
  return (
    <>
      {of.roles.map(({ node, role }) =>
        isDown(node, state) ? (
          <span key={node} class="chip broken">
            <b>{node}</b> {roleName(role)}, down
          </span>
        ) : (
          <span key={node} class={node === leader ? 'chip leader' : 'chip'}>
            <b>{node}</b> {node === leader ? 'Leader' : roleName(role)}
            {node === of.pinnedLeader?.node && ', pinned'}
          </span>
        )
      )}
      {leader === null && <Status is="broken">No leader</Status>}
      <PendingChange of={of} state={state} />
    </>
  )
}

/** Shows how long a change to a context or group has been pending, and what it is waiting for. */
export function PendingChange({ of, state }: { of: ReplicationState; state: State }) {
  if (!of.changePending) return null
  return (
    <p>
      <Status is="degraded">
        Change pending for {formatDuration(state.nowMs - of.pendingSince)}
        {of.waitsFor && `: ${of.waitsFor}`}
      </Status>
    </p>
  )
}

/** Lists the admin nodes, from which the user can view and change the whole cluster. Shown only if this node is not in `_admin`. */
export function AdminNodeHint({ state }: { state: State }) {
  if (state.isAdminNode || !state.isInitialised) return null
  const admins = state.nodes
    .filter(node => node.process?.isAdminNode)
    .map(node => `${node.name} (${formatAddress(node.hostName, node.httpPort)})`)
  return (
    <p class="callout">
      {state.node} is not an admin node, so this page shows only its own contexts. To see all contexts or make
      changes, open an admin node: {admins.join(', ') || 'none is responding'}.
    </p>
  )
}

export function isDown(node: string, { nodes }: State): boolean {
  return nodes.some(({ name, connected }) => name === node && !connected)
}

function nameOf({ name, replicationGroup }: ContextState) {
  return (
    <>
      <a href={link('contexts', { name })}>{name}</a>
      {replicationGroup !== name && <small>group {replicationGroup}</small>}
    </>
  )
}

function replicaLag({ roles }: ContextState, state: State) {
  const [slowest] = roles.toSorted((one, other) => (other.behindEntries ?? -1) - (one.behindEntries ?? -1))
  if (slowest?.behindEntries === undefined || roles.some(({ node }) => isDown(node, state))) return NO_VALUE
  return slowest.behindEntries === 0
    ? 'Up to date'
    : `${formatCount(slowest.behindEntries, 'entry', 'entries')}, ${formatDuration(slowest.behindMs)}`
}

function slowestProcessor({ name }: ContextState, { processors, streams }: State) {
  const [slowest] = [...processors, ...streams]
    .filter(row => row.context === name && row.lag !== undefined)
    .sort((one, other) => other.lag! - one.lag!)
  if (slowest === undefined) return NO_VALUE
  return (
    <>
      {'id' in slowest ? streamLink(slowest) : processorLink(slowest)}
      <small>{formatCount(slowest.lag!, 'event')} behind</small>
    </>
  )
}
