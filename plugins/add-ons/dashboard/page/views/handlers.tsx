import type { FailedMessages, Handler, State } from '../../state.js'
import { DemoHint, Heading, Status, TypeName, UnresponsiveNodesWarning } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatDuration, formatNumber } from '../format.js'
import { link } from '../route.js'

const NOTE =
  'Counts cover the currently connected instances. Durations include the time spent queued in the server.'

const REASONS: Record<FailedMessages['reason'], string> = {
  no_handler: 'No handler',
  timeout: 'Timed out',
  handler_lost: 'Handler disconnected',
  interceptor_failed: 'Interceptor failed',
  refused: 'Refused'
}

export function Commands({ state }: { state: State }) {
  return (
    <>
      <Heading title="Commands" note={NOTE} />
      <UnresponsiveNodesWarning state={state} />
      <FailureTable
        title="Failed commands"
        rows={state.details?.failures.filter(row => row.kind === 'command')}
      />
      <HandlerTable kind="command" handlers={state.details?.handlers} />
    </>
  )
}

export function Queries({ state }: { state: State }) {
  return (
    <>
      <Heading title="Queries" note={NOTE} />
      <UnresponsiveNodesWarning state={state} />
      <FailureTable
        title="Failed queries"
        rows={state.details?.failures.filter(row => row.kind !== 'command')}
      />
      <HandlerTable kind="query" handlers={state.details?.handlers} />
    </>
  )
}

/** Lists the messages that the server has failed. Shows nothing if there are none. */
function FailureTable({ title, rows = [] }: { title: string; rows: readonly FailedMessages[] | undefined }) {
  return rows.length === 0 ? null : (
    <Table
      title={title}
      rows={rows}
      textOf={row => `${row.name} ${row.context} ${row.kind} ${REASONS[row.reason]}`}
      columns={[
        { title: 'Name', cell: row => <TypeName name={row.name || '(no name)'} /> },
        {
          title: 'Reason',
          cell: row => (
            <>
              <Status is="broken">{REASONS[row.reason]}</Status>
              <small>
                {row.kind === 'subscription_query' && 'subscription query '}in {row.context}
              </small>
            </>
          )
        },
        { title: 'Latest error', cell: row => row.lastError },
        { title: 'Failed', value: row => row.count },
        { title: 'Last failed', value: row => row.lastAtMs, format: ms => <Time ms={ms!} /> }
      ]}
    />
  )
}

interface HandlerTableProps {
  readonly kind: Handler['kind']
  readonly handlers: readonly Handler[] | undefined
}

export function HandlerTable({ kind, handlers }: HandlerTableProps) {
  const title = kind === 'command' ? 'Command' : 'Query'
  return (
    <Table
      title={`${title} handlers`}
      rows={handlers?.filter(row => row.kind === kind) ?? []}
      textOf={row => `${row.name} ${row.application} ${row.context}`}
      empty={handlers ? <DemoHint>No {kind} handlers are registered.</DemoHint> : 'Loading…'}
      columns={[
        { title, cell: row => <TypeName name={row.name} /> },
        {
          title: 'Application',
          cell: row => (
            <>
              <a href={link('applications', { name: row.application })}>{row.application || '(no name)'}</a>
              <small>in {row.context}</small>
            </>
          )
        },
        { title: 'Instances', value: row => row.instances },
        { title: 'Per second', value: row => row.perSecond },
        { title: 'Handled', value: row => row.count },
        {
          title: 'Errors',
          value: row => row.errors,
          format: errors => (errors ? <Status is="broken">{formatNumber(errors)}</Status> : 0)
        },
        { title: 'Mean', value: row => row.totalMs / row.count || undefined, format: formatDuration },
        { title: 'Worst p99', value: row => row.p99Ms || undefined, format: formatDuration },
        { title: 'Waiting', value: row => row.waiting }
      ]}
    />
  )
}
