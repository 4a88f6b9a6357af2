import type { ContextState, Group, ReplicationState, State } from '../../state.js'
import { Heading, NotFound, Status, Tile } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatBytes, formatDuration, formatNames, formatNumber, formatPercent, roleName } from '../format.js'
import { link, route } from '../route.js'
import {
  CreateContext,
  CreateGroup,
  canChangeCluster,
  DeleteContext,
  DeleteGroup,
  EditProperties
} from './context-forms.js'
import { AdminNodeHint, ContextTable, isDown, MemberList, PendingChange } from './context-table.js'
import { AddMember, MemberActions } from './member-forms.js'
import { Consumers } from './stream-table.js'
import { TransformationTables } from './transformation-tables.js'

const NOT_FOUND_REASON = 'It may have been deleted, or you may lack the role required to view it.'

/** Shows all contexts and replication groups, or the one named in the URL. */
export function Contexts({ state }: { state: State }) {
  const { name, group } = route.value.parameters
  if (name !== undefined) {
    const found = state.contexts.find(row => row.name === name)
    return found ? (
      <ContextDetails context={found} state={state} />
    ) : (
      <NotFound what={`Context ${name}`} why={NOT_FOUND_REASON} back="contexts" />
    )
  }
  if (group !== undefined) {
    const found = state.groups.find(row => row.name === group)
    return found ? (
      <GroupDetails group={found} state={state} />
    ) : (
      <NotFound what={`Group ${group}`} why={NOT_FOUND_REASON} back="contexts" />
    )
  }
  return (
    <>
      <Heading
        title="Contexts and groups"
        note="Each context has its own events and handlers. The replication group determines which nodes store the context."
      >
        {canChangeCluster(state) && (
          <>
            <CreateContext state={state} />
            <CreateGroup state={state} />
          </>
        )}
      </Heading>
      <AdminNodeHint state={state} />
      <ContextTable state={state} />
      {state.groups.length > 0 && (
        <Table
          title="Replication groups"
          rows={state.groups}
          textOf={row => `${row.name} ${row.contexts}`}
          columns={[
            { title: 'Group', cell: row => <a href={link('contexts', { group: row.name })}>{row.name}</a> },
            { title: 'Members', cell: row => <MemberList of={row} state={state} /> },
            { title: 'Contexts', cell: row => formatNames(row.contexts) }
          ]}
        />
      )}
    </>
  )
}

interface QuotaTileProps {
  readonly name: string
  readonly usedBytes: number
  readonly quotaBytes: number
  readonly state: State
}

function QuotaTile({ name, usedBytes, quotaBytes, state }: QuotaTileProps) {
  const finding = state.health.findings.find(
    ({ kind, contexts }) => kind === 'quotaLow' && contexts.includes(name)
  )
  const percent = formatPercent(usedBytes, quotaBytes)
  return (
    <Tile
      label={`Storage quota of ${formatBytes(quotaBytes)}`}
      value={finding ? <Status is={finding.severity}>{percent} used</Status> : `${percent} used`}
    />
  )
}

function ContextDetails({ context, state }: { context: ContextState; state: State }) {
  const { name, store, leader, replicationGroup } = context
  const isEditable = canChangeCluster(state) && name !== '_admin'
  return (
    <>
      <Heading
        title={name}
        note={`${context.dcbContext ? 'DCB context' : 'Context'} in the replication group ${replicationGroup}`}
      >
        {context.mayReadEvents && (
          <a class="button" href={link('events', { context: name })}>
            Browse events
          </a>
        )}
        {isEditable && <DeleteContext name={name} />}
      </Heading>
      <div class="tiles">
        <Tile label="Leader" value={leader ?? 'None'} />
        <Tile label="Events" value={formatNumber(store && store.lastToken - store.firstToken + 1)} />
        <Tile label="Events per second" value={formatNumber(store?.eventsPerSecond)} />
        <Tile label="Size per replica" value={formatBytes(store?.bytes)} />
        {store?.quota && <QuotaTile name={name} {...store.quota} state={state} />}
      </div>
      <MemberTable
        of={context}
        group={state.groups.find(group => group.name === replicationGroup)}
        leader={leader}
        state={state}
      />
      <Consumers state={state} isOwn={row => row.context === name} />
      {context.transformations && <TransformationTables {...context.transformations} />}
      <Table
        title="Properties"
        rows={Object.entries(context.metaData)}
        textOf={String}
        columns={[
          { title: 'Property', cell: ([key]) => key },
          { title: 'Value', cell: ([, value]) => value }
        ]}
      >
        {isEditable && <EditProperties context={context} />}
      </Table>
    </>
  )
}

function GroupDetails({ group, state }: { group: Group; state: State }) {
  return (
    <>
      <Heading title={group.name} note="Replication group">
        {canChangeCluster(state) && group.name !== '_admin' && <DeleteGroup group={group} />}
      </Heading>
      <MemberTable of={group} group={group} state={state} />
      <ContextTable
        state={{ ...state, contexts: state.contexts.filter(row => row.replicationGroup === group.name) }}
      />
    </>
  )
}

interface MemberTableProps {
  readonly of: ReplicationState
  /** Undefined if the user may not see replication groups. */
  readonly group: Group | undefined
  /** Omitted when the table shows a replication group, because a group has no leader or log of its own. */
  readonly leader?: string | null
  readonly state: State
}

function MemberTable({ of, group, leader, state }: MemberTableProps) {
  const isEditable = canChangeCluster(state) && group !== undefined
  return (
    <>
      <PendingChange of={of} state={state} />
      <Table
        title="Members"
        rows={of.roles}
        textOf={row => row.node}
        columns={[
          { title: 'Node', cell: row => row.node },
          {
            title: 'Role',
            cell: row => (row.node === leader ? <span class="chip leader">Leader</span> : roleName(row.role))
          },
          {
            title: 'State',
            cell: row =>
              isDown(row.node, state) ? (
                <Status is="broken">Not connected</Status>
              ) : (
                <Status is="works">Connected</Status>
              )
          },
          leader !== undefined && {
            title: 'Entries behind',
            kind: 'numeric',
            cell: row => formatNumber(row.behindEntries)
          },
          leader !== undefined && {
            title: 'Time behind',
            kind: 'numeric',
            cell: row => formatDuration(row.behindMs)
          },
          isEditable && {
            title: 'Actions',
            kind: 'actions',
            cell: row => (
              <MemberActions
                group={group}
                member={row}
                couldLead={row.role === 'PRIMARY' && row.node !== leader && !isDown(row.node, state)}
              />
            )
          }
        ]}
      >
        {isEditable && <AddMember group={group} state={state} />}
      </Table>
    </>
  )
}
