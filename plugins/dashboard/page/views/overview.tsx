import type { Finding, State } from '../../state.js'
import { count, number } from '../format.js'
import { applications, samples, sum } from '../memory.js'
import { Tile } from '../parts/layout.js'
import { Time } from '../parts/time.js'
import { ApplicationTable } from './applications.js'
import { AdminNodes, ContextTable } from './context-table.js'
import { FirstSteps } from './first-steps.js'
import { NodeTable } from './node-table.js'
import { Topology } from './topology.js'

/** The start page: whether applications can work, then the cluster as a picture and as tables. */
export function Overview({ state }: { state: State }) {
  if (!state.isInitialised) return <FirstSteps state={state} />
  const connected = applications.value.filter(({ connections }) => connections.length > 0)
  return (
    <>
      <div class={`verdict ${state.verdict.severity}`}>
        <h1 aria-live="polite">
          <Headline worst={state.verdict.findings[0]} />
        </h1>
        <p class="soft">
          {count(state.nodes.length, 'node')}, {count(state.contexts.length, 'context')},{' '}
          {count(connected.length, 'application')} with{' '}
          {count(
            sum(state.connections, row => row.instances),
            'instance'
          )}
          .
        </p>
      </div>
      {state.verdict.findings.map(finding => (
        <FindingCard key={finding.title} finding={finding} />
      ))}
      <AdminNodes state={state} />
      <div class="tiles">
        <Curve label="Events stored per second" figure="events" />
        <Curve label="Commands and queries per second" figure="messages" />
        <Curve label="Errors of handlers per second" figure="errors" />
      </div>
      <Topology state={state} />
      <NodeTable state={state} />
      <ContextTable state={state} />
      <ApplicationTable />
    </>
  )
}

function Headline({ worst }: { worst: Finding | undefined }) {
  if (worst === undefined) return <>All is well.</>
  if (worst.severity === 'degraded') return <>Degraded: applications work, but the cluster needs attention.</>
  return (
    <>
      {worst.title}, since <Time ms={worst.since} isAbsolute />.
    </>
  )
}

function FindingCard({ finding: { severity, title, since, meaning, remedy } }: { finding: Finding }) {
  // A remedy that has a command ends with it, after a colon.
  const [advice, command] = remedy.split(/: (?=myelin (?:(?!\. ).)*$)/)
  return (
    <div class={`callout ${severity}`}>
      <div class="heading">
        <h2>{title}</h2>
        <span class="soft">
          Began <Time ms={since} />
        </span>
      </div>
      <p>{meaning}.</p>
      <p>
        <strong>What to do:</strong> {advice}
        {command ? ':' : '.'}
      </p>
      {command && <pre class="command">{command}</pre>}
    </div>
  )
}

/** A rate, with its course while the page has been open. */
function Curve({ label, figure }: { label: string; figure: 'events' | 'messages' | 'errors' }) {
  const all = samples.value
  const newest = all.at(-1)!
  const spanMs = Math.max(1, newest.atMs - all[0]!.atMs)
  const top = Math.max(1, ...all.map(sample => sample[figure]))
  const points = all
    .map(
      sample => `${100 - (100 * (newest.atMs - sample.atMs)) / spanMs},${29 - (26 * sample[figure]) / top}`
    )
    .join(' ')
  return (
    <Tile label={label} value={number(newest[figure])}>
      <svg
        class={figure === 'errors' && newest.errors > 0 ? 'curve broken' : 'curve works'}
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
