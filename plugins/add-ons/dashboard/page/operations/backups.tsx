import type { BackupEntry, BackupList } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { Field, type FormValues } from '../components/form.js'
import { DescriptionList, ErrorMessage, Heading, Status } from '../components/layout.js'
import { Loaded } from '../components/loaded.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatBytes, formatCount, formatDuration, formatNames, NO_VALUE } from '../format.js'
import { sendMutation } from '../server.js'
import { Findings } from '../views/findings.js'
import { backupOf } from '../views/node-table.js'
import { OpenNodeHint } from './reports.js'

const STATES = {
  current: ['works', 'Complete'],
  stale: ['degraded', 'Not current'],
  reduced: ['works', 'Reduced'],
  running: ['works', 'Running'],
  incomplete: ['degraded', 'Incomplete'],
  unreadable: ['broken', 'Unreadable'],
  unsealed: ['degraded', 'Not sealed']
} as const

/** The members of the response of `GET /v1/backups` that this view uses. */
interface BackupStatus {
  readonly running?: { readonly folder: string; readonly writtenBytes: number; readonly reusedBytes: number }
  readonly failed?: { readonly folder: string; readonly reason: string }
  readonly last?: { readonly folder: string; readonly warnings: readonly string[] }
  readonly contexts: readonly {
    readonly name: string
    readonly takenAtMs?: number
    readonly ageSeconds: number
  }[]
}

/** Returns whether the node that serves the page has the `backup` plugin. */
export function hasBackupPlugin({ nodes, node }: State): boolean {
  return nodes.some(({ name, process }) => name === node && process?.backup !== undefined)
}

/** Shows the backups on this node's disk, and how recently each context and node was backed up. */
export function Backups({ state }: { state: State }) {
  return (
    <>
      <Heading
        title="Backups"
        note="A node writes backups to its own disk. Verify and restore them on the command line."
      >
        {state.mayAdminister && <StartBackup state={state} />}
      </Heading>
      <Findings
        kinds={['backupFailed', 'backupLacksContext', 'backupOverdue', 'backupUnsealed']}
        state={state}
      />
      <Loaded<BackupStatus> path="v1/backups">
        {status => (
          <>
            <LatestAttempt {...status} />
            <Loaded<BackupList> path="internal/backups/list">{list => <LocalBackups {...list} />}</Loaded>
            <div class="two-columns">
              <ContextAges contexts={status.contexts} />
              {state.nodes.length > 1 && <NodeAges state={state} />}
            </div>
          </>
        )}
      </Loaded>
    </>
  )
}

function LatestAttempt({ running, failed, last }: BackupStatus) {
  if (running !== undefined)
    return (
      <p class="callout works">
        Writing <code>{running.folder}</code>: {formatBytes(running.writtenBytes)} written,{' '}
        {formatBytes(running.reusedBytes)} reused
      </p>
    )
  if (failed !== undefined)
    return <ErrorMessage message={`The backup in ${failed.folder} failed: ${failed.reason}`} />
  if (last === undefined || last.warnings.length === 0) return null
  return (
    <div class="callout degraded">
      <h2>The backup in {last.folder} has warnings</h2>
      {last.warnings.map(warning => (
        <p key={warning}>{warning}</p>
      ))}
    </div>
  )
}

function LocalBackups({ node, location, backups, isTruncated, schedule }: BackupList) {
  return (
    <>
      <DescriptionList
        items={[
          [`Location on ${node}`, <code key="location">{location}</code>],
          ['Schedule', scheduleOf(schedule)]
        ]}
      />
      {isTruncated && (
        <p class="callout degraded">The list may be incomplete, because {location} has too many entries.</p>
      )}
      <Table
        title="Stored backups"
        rows={backups}
        textOf={row => `${row.name} ${row.contexts.map(({ name }) => name)}`}
        empty={`${node} has no backups.`}
        columns={[
          { title: 'Directory', cell: row => row.name },
          { title: 'State', cell: stateOf },
          {
            title: 'Taken',
            cell: ({ takenAtMs }) => (takenAtMs === undefined ? NO_VALUE : <Time ms={takenAtMs} />)
          },
          { title: 'Node', cell: row => row.node ?? NO_VALUE },
          { title: 'Contexts', cell: row => formatNames(row.contexts.map(({ name }) => name)) },
          { title: 'Size', value: row => row.bytes, format: formatBytes }
        ]}
      />
    </>
  )
}

function scheduleOf(schedule: BackupList['schedule']) {
  if (schedule === undefined)
    return (
      <>
        None. To set one, use <code>myelin.backup.schedule</code>.
      </>
    )
  const { cron, timeZone, keep, nextAtMs, failure } = schedule
  return (
    <>
      <code>{cron}</code> ({timeZone}), keeping {formatCount(keep, 'backup')}
      {nextAtMs !== undefined && (
        <small>
          Next: <Time ms={nextAtMs} />
        </small>
      )}
      {failure && (
        <p>
          <Status is="degraded">{failure}</Status>
        </p>
      )}
    </>
  )
}

function stateOf({ folder, state, problem, removedContexts, retained }: BackupEntry) {
  const [severity, text] = STATES[state]
  const advice = folder.includes('://')
    ? 'Unless a node is writing it, remove it with myelin backup delete'
    : 'To resume it, back up to the same directory'
  return (
    <>
      <Status is={severity}>{text}</Status>
      <small>{state === 'incomplete' ? advice : problem}</small>
      {removedContexts && <small>Pruning removed {formatNames(removedContexts)}</small>}
      {retained && <small>{retained}</small>}
    </>
  )
}

function ContextAges({ contexts }: Pick<BackupStatus, 'contexts'>) {
  return (
    <Table
      title="Contexts"
      rows={contexts}
      textOf={row => row.name}
      columns={[
        { title: 'Context', cell: row => row.name },
        {
          title: 'Last current backup on any node',
          cell: ({ takenAtMs, ageSeconds }) =>
            takenAtMs === undefined ? (
              <Status is="degraded">Never</Status>
            ) : (
              `${formatDuration(ageSeconds * 1000)} ago`
            )
        }
      ]}
    />
  )
}

function NodeAges({ state }: { state: State }) {
  return (
    <Table
      title="Nodes"
      rows={state.nodes}
      textOf={row => row.name}
      columns={[
        {
          title: 'Node',
          cell: ({ name }) => (
            <>
              {name}
              {name === state.node ? <small>this node</small> : <OpenNodeHint node={name} state={state} />}
            </>
          )
        },
        { title: 'Last backup', cell: backupOf }
      ]}
    />
  )
}

function StartBackup({ state: { node, nowMs } }: { state: State }) {
  const run = async ({ folder, keep, storedOnly }: FormValues) => {
    await sendMutation('POST', 'internal/backups', {
      folder,
      storedOnly: storedOnly !== undefined,
      ...(keep && { keep: Number(keep) })
    })
    return `Started a backup to ${folder}`
  }
  return (
    <DialogButton label="Back up now" title={`Back up ${node}`} submit="Start backup" run={run}>
      <Field
        label="Directory"
        name="folder"
        required
        autocomplete="off"
        defaultValue={`manual-backups/${new Date(nowMs).toISOString().replace(/:|\.\d+/g, '')}`}
        hint="Inside the backup location. A complete backup is never overwritten."
      />
      <Field
        label="Backups to keep"
        name="keep"
        type="number"
        min="1"
        hint="Removes older backups from the same parent directory, except for contexts that hold unique data. Leave it empty to keep all."
      />
      <label class="check">
        <input type="checkbox" name="storedOnly" />
        Count it as current even if {node} does not store all contexts
      </label>
    </DialogButton>
  )
}
