import type { Client, ConnectionStats, State } from '../../state.js'
import { ActionButton } from '../components/action.js'
import { DemoHint, Heading, NotFound, Status, UnresponsiveNodesWarning } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatNames, formatPairs, NO_VALUE } from '../format.js'
import { type Application, applications, disconnectedStatus, sum } from '../history.js'
import { link, route } from '../route.js'
import { sendMutation, url } from '../server.js'
import { HandlerTable } from './handlers.js'
import { ProcessorTable } from './processor-table.js'

/** Shows all connected applications, or the one named in the URL. */
export function Applications({ state }: { state: State }) {
  const { name } = route.value.parameters
  if (name === undefined)
    return (
      <>
        <Heading title="Applications" note="Applications connected to any node of the cluster." />
        <UnresponsiveNodesWarning state={state} />
        <ApplicationTable />
        <InstanceTable clients={state.details?.clients} state={state} />
      </>
    )
  const isOwn = (row: { application: string }) => row.application === name
  if (!state.connections.some(isOwn))
    return (
      <NotFound
        what={`Application ${name}`}
        why="The application will appear here once one of its instances connects to a responding node."
        back="applications"
      />
    )
  return (
    <>
      <Heading title={name} note="Application" />
      <UnresponsiveNodesWarning state={state} />
      <InstanceTable clients={state.details?.clients.filter(isOwn)} state={state} />
      <HandlerTable kind="command" handlers={state.details?.handlers.filter(isOwn)} />
      <HandlerTable kind="query" handlers={state.details?.handlers.filter(isOwn)} />
      <ProcessorTable processors={state.processors.filter(row => row.applications.includes(name))} />
    </>
  )
}

export function ApplicationTable() {
  const total =
    (select: (row: ConnectionStats) => number) =>
    ({ connections }: Application) =>
      connections.length === 0 ? undefined : sum(connections, select)
  return (
    <Table
      title="Applications"
      rows={applications.value}
      textOf={({ name, connections }) => `${name} ${connections.map(row => `${row.context} ${row.node}`)}`}
      empty={
        <DemoHint>
          No applications are connected. In Axon Framework, set axon.axonserver.servers to the client
          addresses of the nodes.
        </DemoHint>
      }
      columns={[
        {
          title: 'Application',
          cell: ({ name }) => <a href={link('applications', { name })}>{name || '(no name)'}</a>
        },
        {
          title: 'State',
          cell: row =>
            row.connections.length > 0 ? (
              <Status is="works">Connected</Status>
            ) : (
              <Status is="degraded">
                {disconnectedStatus(row)}, last seen <Time ms={row.seenMs} />
              </Status>
            )
        },
        { title: 'Contexts', cell: ({ connections }) => formatNames(connections.map(row => row.context)) },
        { title: 'Nodes', cell: ({ connections }) => formatNames(connections.map(row => row.node)) },
        { title: 'Instances', value: total(row => row.instances) },
        { title: 'Sent/s', value: total(row => row.sentPerSecond) },
        { title: 'Handled/s', value: total(row => row.handledPerSecond) },
        { title: 'Errors/s', value: total(row => row.errorsPerSecond) }
      ]}
    />
  )
}

function InstanceTable({ clients, state }: { clients: readonly Client[] | undefined; state: State }) {
  const controllable = new Set(state.contexts.filter(row => row.maySteer).map(row => row.name))
  const reconnect = ({ id, context }: Client) =>
    sendMutation('PATCH', url`v1/instructions?client=${id}&context=${context}`)
  return (
    <Table
      title="Instances"
      rows={clients ?? []}
      textOf={row => `${row.id} ${row.application} ${row.context} ${row.node} ${formatPairs(row.tags)}`}
      empty={clients ? 'None.' : 'Loading…'}
      columns={[
        { title: 'Client', cell: row => row.id },
        { title: 'Application', cell: row => row.application },
        { title: 'Context', cell: row => row.context },
        { title: 'Node', cell: row => row.node },
        { title: 'Tags', cell: row => formatPairs(row.tags) || NO_VALUE },
        { title: 'Library', cell: row => row.version || NO_VALUE },
        controllable.size > 0 && {
          title: 'Actions',
          kind: 'actions',
          cell: row =>
            controllable.has(row.context) && <ActionButton label="Reconnect" run={() => reconnect(row)} />
        }
      ]}
    />
  )
}
