import type { State } from '../../state.js'
import { Tile } from '../components/layout.js'
import { formatCount, formatNames, formatNumber, NO_VALUE } from '../format.js'
import { applications, type RateSample, samples, sum, unresponsiveNodes } from '../history.js'
import { ApplicationTable } from './applications.js'
import { ClusterSetup } from './cluster-setup.js'
import { AdminNodeHint, ContextTable } from './context-table.js'
import { FindingCard, HealthSummary } from './findings.js'
import { NodeTable } from './node-table.js'
import { Topology } from './topology.js'

/** The start page: the health summary, followed by the topology diagram and tables. */
export function Overview({ state }: { state: State }) {
  if (!state.isInitialised) return <ClusterSetup state={state} />
  const connected = applications.value.filter(({ connections }) => connections.length > 0)
  const silent = unresponsiveNodes(state)
  const unmeasured = state.contexts
    .filter(({ name, store }) => name !== '_admin' && !store)
    .map(({ name }) => name)
  return (
    <>
      <div class={`health-summary ${state.health.severity}`}>
        <h1 aria-live="polite">
          <HealthSummary state={state} />
        </h1>
        <p class="muted">
          {formatCount(state.nodes.length, 'node')}, {formatCount(state.contexts.length, 'context')},{' '}
          {formatCount(connected.length, 'application')} with{' '}
          {formatCount(
            sum(state.connections, row => row.instances),
            'instance'
          )}
          {silent.length > 0 && `, not counting those on ${formatNames(silent)}`}.
        </p>
      </div>
      {state.health.findings.map(finding => (
        <FindingCard key={finding.title} finding={finding} state={state} />
      ))}
      <AdminNodeHint state={state} />
      <div class="tiles">
        <RateTile label="Events stored per second" metric="events" without={briefly(unmeasured, 'context')} />
        <RateTile
          label="Commands and queries per second"
          metric="messages"
          without={briefly(silent, 'node')}
        />
        <RateTile label="Handler errors per second" metric="errors" without={briefly(silent, 'node')} />
        {state.streams.length > 0 && (
          <Tile
            label="Failed events in streams"
            value={formatNumber(sum(state.streams, row => row.failedEvents))}
          />
        )}
      </div>
      <Topology state={state} />
      <NodeTable state={state} />
      <ContextTable state={state} />
      <ApplicationTable />
    </>
  )
}

function briefly(all: readonly string[], noun: string): string | undefined {
  return all.length > 1 ? formatCount(all.length, noun) : all[0]
}

interface RateTileProps {
  readonly label: string
  readonly metric: Exclude<keyof RateSample, 'atMs'>
  /** The nodes or contexts that are missing from the total, if any. */
  readonly without: string | undefined
}

/** Shows a rate, with a sparkline of its recent history. */
function RateTile({ label, metric, without }: RateTileProps) {
  const all = samples.value
  const newest = all.at(-1)!
  const spanMs = Math.max(1, newest.atMs - all[0]!.atMs)
  const top = Math.max(1, ...all.map(sample => sample[metric]))
  const points = all
    .map(
      sample => `${100 - (100 * (newest.atMs - sample.atMs)) / spanMs},${29 - (26 * sample[metric]) / top}`
    )
    .join(' ')
  const isPartial = without !== undefined
  return (
    <Tile
      label={isPartial ? `${label}, excluding ${without}` : label}
      value={
        isPartial && newest[metric] === 0
          ? NO_VALUE
          : `${isPartial ? '≥ ' : ''}${formatNumber(newest[metric])}`
      }
    >
      <svg
        class={metric === 'errors' && newest.errors > 0 ? 'sparkline broken' : 'sparkline works'}
        viewBox="0 0 100 30"
        preserveAspectRatio="none"
        aria-hidden="true"
      >
        {all.length > 1 && <polygon points={`0,30 ${points} 100,30`} />}
        <polyline points={points} />
      </svg>
    </Tile>
  )
}
