import type { FindingKind, NodeReport, State, Volume } from '../../state.js'
import { Heading, Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatBytes, formatPercent, NO_VALUE } from '../format.js'
import { Findings } from '../views/findings.js'
import { Quarantine } from './quarantine.js'
import { NodeReports } from './reports.js'
import { CorruptFiles, ScrubTable } from './scrub.js'

const FINDING_KINDS: readonly FindingKind[] = [
  'corruptEvents',
  'disksFull',
  'diskSpaceLow',
  'eventsUnreadable',
  'scrubFailing',
  'stateStoreFallback',
  'storageFailed'
]

/** Shows the disk space, the scrub and the quarantine of each node. */
export function Storage({ state }: { state: State }) {
  return (
    <>
      <Heading
        title="Storage"
        note="The disk space of each node, the scrub that verifies its files, and its quarantine."
      />
      <Findings kinds={FINDING_KINDS} state={state} />
      <NodeReports state={state}>
        {reports => (
          <>
            <VolumeTable reports={reports} />
            <ScrubTable reports={reports} state={state} />
            <CorruptFiles reports={reports} state={state} />
            <Quarantine reports={reports} state={state} />
          </>
        )}
      </NodeReports>
    </>
  )
}

function VolumeTable({ reports }: { reports: readonly NodeReport[] }) {
  const rows = reports.flatMap<{ node: string; volume?: Volume; error?: string }>(
    ({ node, volumes, volumeError: error }) =>
      error === undefined ? volumes.map(volume => ({ node, volume })) : [{ node, error }]
  )
  return (
    <Table
      title="Volumes"
      rows={rows}
      textOf={row => `${row.node} ${row.volume?.path ?? ''}`}
      columns={[
        { title: 'Node', cell: row => row.node },
        { title: 'Mount point', kind: 'code', cell: row => row.volume?.path ?? NO_VALUE },
        { title: 'Holds', cell: row => row.volume?.holds.join(', ') ?? NO_VALUE },
        {
          title: 'Used',
          cell: ({ volume, error }) => (volume ? <Usage {...volume} /> : <Status is="broken">{error}</Status>)
        },
        { title: 'Free', value: row => row.volume?.freeBytes, format: formatBytes },
        { title: 'Capacity', value: row => row.volume?.totalBytes, format: formatBytes }
      ]}
    />
  )
}

function Usage({ freeBytes, totalBytes, isLow }: Volume) {
  const percent = formatPercent(totalBytes - freeBytes, totalBytes)
  return (
    <>
      <span class={isLow ? 'meter degraded' : 'meter works'}>
        <span style={{ width: percent }} />
      </span>
      {isLow ? <Status is="degraded">{percent}, low on space</Status> : percent}
    </>
  )
}
