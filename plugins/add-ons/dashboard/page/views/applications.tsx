import type { Client, ConnectionStats, State } from '../../state.js'
import { ActionButton } from '../components/action.js'
import { DemoHint, Heading, NotFound, Status, UnresponsiveNodesWarning } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatCount, formatNames, formatPairs, NO_VALUE } from '../format.js'
import { type Application, applications, disconnectedStatus, sum } from '../history.js'
import { link, route } from '../route.js'
import { sendMutation, url } from '../server.js'
import { HandlerTable } from './handlers.js'
import { UnhandledEvents } from './stream-events.js'
import { Consumers } from './stream-table.js'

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
  const handlers = state.details?.handlers.filter(isOwn) ?? []
  const runs = (row: { applications: readonly string[] }) => row.applications.includes(name)
  const keyOf = (stream: { context: string; id: string }) => `${stream.context}\n${stream.id}`
  const streams = new Set(state.streams.filter(runs).map(keyOf))
  return (
    <>
      <Heading title={name} note="Application" />
      <UnresponsiveNodesWarning state={state} />
      <UnhandledEvents
        streams={state.details?.streams.filter(row => streams.has(keyOf(row))) ?? []}
        state={state}
      />
      <Consumers state={state} isOwn={runs} />
      {(['command', 'query'] as const).map(
        kind =>
          handlers.some(row => row.kind === kind) && (
            <HandlerTable key={kind} kind={kind} handlers={handlers} />
          )
      )}
      <InstanceTable clients={state.details?.clients.filter(isOwn)} state={state} />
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
        { title: 'State', cell: statusOf },
        { title: 'Contexts', cell: ({ connections }) => formatNames(connections.map(row => row.context)) },
        { title: 'Nodes', cell: ({ connections }) => formatNames(connections.map(row => row.node)) },
        { title: 'Instances', value: total(row => row.instances) },
        { title: 'Sent/s', value: total(row => row.sentPerSecond) },
        { title: 'Handled/s', value: total(row => row.handledPerSecond) },
        {
          title: 'Errors/s',
          value: ({ connections, streams }) =>
            connections.length === 0
              ? undefined
              : sum([...connections, ...streams], row => row.errorsPerSecond)
        }
      ]}
    />
  )
}

function statusOf(application: Application) {
  const { connections, streams, isFailing, seenMs } = application
  if (connections.length === 0)
    return (
      <Status is="degraded">
        {disconnectedStatus(application)}, last seen <Time ms={seenMs} />
      </Status>
    )
  if (!isFailing) return <Status is="works">Connected</Status>
  const failed = sum(streams, row => row.failedEvents)
  return (
    <>
      <Status is="degraded">Failing</Status>
      {failed > 0 && <small>{formatCount(failed, 'failed event')}</small>}
    </>
  )
}

/** A client reports its protocol level. `myelin-client` appends its name and version, as in `4.6.0+myelin-client.1.2.0`. */
function libraryOf({ version }: Client): string {
  const [, name, release] = /\+([\w-]+)\.(.+)/.exec(version) ?? []
  if (name !== undefined) return `${name} ${release}`
  return version ? `Protocol ${version}` : NO_VALUE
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
        { title: 'Library', cell: libraryOf },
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
