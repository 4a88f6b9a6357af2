import type { RepairBody, RepairResult, ScrubStatus } from '../../../../../src/api/index.js'
import type { NodeReport, State } from '../../state.js'
import type { Notice } from '../components/action.js'
import { DialogButton } from '../components/dialog.js'
import { Field, type FormValues, Select } from '../components/form.js'
import { Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatBytes, formatCount, formatPercent } from '../format.js'
import { encodeQueryString } from '../route.js'
import { LONG_CALL_TIMEOUT_MS, sendMutation } from '../server.js'
import { OpenNodeHint } from './reports.js'

interface Props {
  readonly reports: readonly NodeReport[]
  readonly state: State
}

export function ScrubTable({ reports, state }: Props) {
  return (
    <Table
      title="Scrub"
      rows={reports}
      textOf={row => row.node}
      columns={[
        { title: 'Node', cell: row => row.node },
        { title: 'State', cell: row => stateOf(row.scrub) },
        {
          title: 'Last completed',
          cell: ({ scrub }) => (scrub.completedAtMs ? <Time ms={scrub.completedAtMs} /> : 'Never')
        },
        { title: 'Corrupt files', value: row => row.scrub.corrupt.length },
        { title: 'Repaired since start', value: row => row.scrub.filesRepaired },
        {
          title: 'Actions',
          kind: 'actions',
          cell: row =>
            row.node === state.node ? (
              <StartScrub report={row} />
            ) : (
              <OpenNodeHint node={row.node} state={state} />
            )
        }
      ]}
    />
  )
}

/** Lists the files that are still corrupt, if there are any. */
export function CorruptFiles({ reports, state }: Props) {
  const rows = reports.flatMap(({ node, scrub }) => scrub.corrupt.map(file => ({ ...file, node })))
  if (rows.length === 0) return null
  return (
    <Table
      title="Corrupt files"
      rows={rows}
      textOf={row => `${row.node} ${row.context} ${row.file}`}
      columns={[
        { title: 'Node', cell: row => row.node },
        { title: 'Context', cell: row => row.context },
        { title: 'File', kind: 'code', cell: row => row.file },
        { title: 'Tokens', cell: row => row.tokens },
        {
          title: 'Problem',
          cell: ({ reason, problem, supplied }) => (
            <>
              {reason}
              {problem && <small>Not repaired: {problem}</small>}
              {supplied && (
                <small>
                  Keep {supplied.folders.join(', ')} in place: tokens {supplied.tokens} were found there, but{' '}
                  {supplied.lacking} are still missing.
                </small>
              )}
            </>
          )
        },
        {
          title: 'Actions',
          kind: 'actions',
          cell: ({ node, context }) =>
            node === state.node ? <Repair context={context} /> : <OpenNodeHint node={node} state={state} />
        }
      ]}
    />
  )
}

function stateOf({ state, bytesDone, bytesTotal, isOverdue, problem, closed }: ScrubStatus) {
  const activity = { idle: 'Idle', background: 'Running in the background', requested: 'Running' }[state]
  const problems = [
    ...(isOverdue ? ['The pass is overdue'] : []),
    ...(problem ? [problem] : []),
    ...closed.map(({ context, reason }) => `${context} cannot be scrubbed: ${reason}`)
  ]
  return (
    <>
      <Status is={problems.length > 0 ? 'degraded' : 'works'}>{activity}</Status>
      {state !== 'idle' && bytesTotal > 0 && (
        <small>
          {formatPercent(bytesDone, bytesTotal)} of {formatBytes(bytesTotal)}
        </small>
      )}
      {problems.map(text => (
        <small key={text}>{text}</small>
      ))}
    </>
  )
}

function StartScrub({ report: { node, replicas } }: { report: NodeReport }) {
  const run = async ({ context }: FormValues) => {
    await sendMutation('POST', `internal/scrub?${encodeQueryString({ context: context || undefined })}`)
    return `Started a scrub of ${context || 'all contexts'} on ${node}`
  }
  return (
    <DialogButton label="Scrub now" title={`Scrub ${node}`} submit="Start scrub" run={run}>
      <p>
        The node reads its files and verifies their checksums. It repairs corrupt files from other replicas.
      </p>
      <Select
        label="Context"
        name="context"
        options={['', ...replicas.filter(({ bytes }) => bytes !== undefined).map(({ context }) => context)]}
        textOf={name => name || 'All contexts'}
      />
    </DialogButton>
  )
}

function Repair({ context }: { context: string }) {
  const run = async ({ from }: FormValues): Promise<Notice> => {
    const body = { context, ...(from && { from }) }
    const { repaired, corrupt }: RepairResult = JSON.parse(
      await sendMutation<RepairBody>('POST', 'internal/repair', body, LONG_CALL_TIMEOUT_MS)
    )
    const done = repaired ? `Repaired tokens ${repaired} of ${context}.` : 'No events were repaired.'
    const remaining = corrupt.filter(file => file.context === context).length
    if (remaining === 0) return { message: `${done} No corrupt file remains.` }
    return {
      message: `${done} ${formatCount(remaining, 'file is', 'files are')} still corrupt.`,
      severity: 'degraded'
    }
  }
  return (
    <DialogButton label="Repair" title={`Repair ${context}`} submit="Repair" run={run}>
      <Field
        label="Backup directory"
        name="from"
        autocomplete="off"
        hint="A path on this node, absolute or relative to the backup location. Leave it empty to use only the other replicas."
      />
      <p class="muted">
        If no replica and no backup has the events, see <code>docs/how-to/repair-corruption.md</code>.
      </p>
    </DialogButton>
  )
}
