import type { Handler, State } from '../../state.js'
import { Heading, Status, TypeName, UnresponsiveNodesWarning } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatDuration, formatNumber } from '../format.js'
import { link } from '../route.js'

const NOTE =
  'Counts cover the currently connected instances. Durations include the time spent queued in the server.'

export function Commands({ state }: { state: State }) {
  return (
    <>
      <Heading title="Commands" note={NOTE} />
      <UnresponsiveNodesWarning state={state} />
      <HandlerTable kind="command" handlers={state.details?.handlers} />
    </>
  )
}

export function Queries({ state }: { state: State }) {
  return (
    <>
      <Heading title="Queries" note={NOTE} />
      <UnresponsiveNodesWarning state={state} />
      <HandlerTable kind="query" handlers={state.details?.handlers} />
    </>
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
      empty={handlers ? `No ${kind} handlers are registered.` : 'Loading…'}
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
