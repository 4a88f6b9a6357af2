import type { Handler, State } from '../../state.js'
import { duration, number } from '../format.js'
import { Heading, SilentNodes, Status, TypeName } from '../parts/layout.js'
import { Table } from '../parts/table.js'
import { link } from '../route.js'

const NOTE =
  'Counts cover the currently connected instances. Durations include the time spent queued in the server.'

export function Commands({ state }: { state: State }) {
  return (
    <>
      <Heading title="Commands" note={NOTE} />
      <SilentNodes state={state} />
      <HandlerTable kind="command" handlers={state.details?.handlers} />
    </>
  )
}

export function Queries({ state }: { state: State }) {
  return (
    <>
      <Heading title="Queries" note={NOTE} />
      <SilentNodes state={state} />
      <HandlerTable kind="query" handlers={state.details?.handlers} />
    </>
  )
}

export function HandlerTable({
  kind,
  handlers
}: {
  kind: Handler['kind']
  handlers: readonly Handler[] | undefined
}) {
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
        { title: 'Instances', figure: row => row.instances },
        { title: 'Per second', figure: row => row.perSecond },
        { title: 'Handled', figure: row => row.count },
        {
          title: 'Errors',
          figure: row => row.errors,
          format: errors => (errors ? <Status is="broken">{number(errors)}</Status> : 0)
        },
        { title: 'Mean', figure: row => row.totalMs / row.count || undefined, format: duration },
        { title: 'Worst p99', figure: row => row.p99Ms || undefined, format: duration },
        { title: 'Waiting', figure: row => row.waiting }
      ]}
    />
  )
}
