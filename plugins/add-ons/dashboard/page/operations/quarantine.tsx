import type {
  QuarantinePurgeResult,
  QuarantineRestoreResult,
  QuarantineStatus
} from '../../../../../src/api/index.js'
import {
  describeComparison,
  describeLoss,
  isRedundant,
  lossMaxOf
} from '../../../../../src/api/quarantine-texts.js'
import type { NodeReport, State } from '../../state.js'
import { DialogButton, showResult } from '../components/dialog.js'
import { Field, type FormValues } from '../components/form.js'
import { Loaded } from '../components/loaded.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatAddress, formatBytes, formatCount, formatNumber, NO_VALUE } from '../format.js'
import { LONG_CALL_TIMEOUT_MS, sendMutation, url } from '../server.js'
import { OpenNodeHint } from './reports.js'

/** Lists the quarantine entries of this node, and the totals of the other nodes that have any. */
export function Quarantine({ reports, state }: { reports: readonly NodeReport[]; state: State }) {
  const others = reports.filter(({ node, quarantine }) => node !== state.node && quarantine.entries > 0)
  return (
    <>
      <Loaded<QuarantineStatus[]> path="internal/quarantine">
        {entries => (
          <Table
            title="Quarantine"
            rows={entries}
            textOf={row => `${row.id} ${row.context}`}
            empty={`The quarantine of ${state.node} is empty. It holds event files that no replica uses, until other nodes confirm that they have the events.`}
            columns={[
              {
                title: 'Entry',
                cell: ({ id, reason, atMs }) => (
                  <>
                    {id}
                    <small>
                      {reason} {atMs > 0 && <Time ms={atMs} />}
                    </small>
                  </>
                )
              },
              { title: 'Context', cell: row => row.context },
              { title: 'Tokens', kind: 'numeric', cell: tokensOf },
              { title: 'Size', value: row => row.bytes, format: formatBytes },
              { title: 'Retained because', cell: row => row.keptBecause },
              { title: 'Compared with the members', cell: row => describeComparison(row.comparison) },
              { title: 'Actions', kind: 'actions', cell: row => <EntryActions entry={row} /> }
            ]}
          />
        )}
      </Loaded>
      {others.length > 0 && (
        <Table
          title="Quarantine of other nodes"
          rows={others}
          textOf={row => row.node}
          columns={[
            { title: 'Node', cell: row => row.node },
            { title: 'Entries', value: row => row.quarantine.entries },
            { title: 'Size', value: row => row.quarantine.bytes, format: formatBytes },
            { title: 'Actions', kind: 'actions', cell: row => <OpenNodeHint node={row.node} state={state} /> }
          ]}
        />
      )}
    </>
  )
}

function tokensOf({ firstToken, lastToken }: QuarantineStatus): string {
  return lastToken === undefined ? NO_VALUE : `${formatNumber(firstToken)} to ${formatNumber(lastToken)}`
}

function EntryActions({ entry: { id, context, keptBecause, comparison } }: { entry: QuarantineStatus }) {
  const path = url`internal/quarantine/${id}`
  const restore = async ({ as }: FormValues): Promise<undefined> => {
    const result: QuarantineRestoreResult = JSON.parse(
      await sendMutation('POST', `${path}/restore`, { as }, LONG_CALL_TIMEOUT_MS)
    )
    showResult(`Restored ${id}`, <NextStep {...result} />)
  }
  const purge = async () => {
    const result: QuarantinePurgeResult = JSON.parse(
      await sendMutation('DELETE', `${path}?lossMax=${lossMaxOf(comparison)}`)
    )
    return `Purged ${id}, which destroyed ${describeLoss(result.comparison)}`
  }
  return (
    <>
      <DialogButton label="Restore" title={`Restore ${id}`} submit="Restore" run={restore}>
        <p>
          The node verifies all files of the entry, which can take a while. They then become the event store
          of a new context.
        </p>
        <Field
          label="Name of the new context"
          name="as"
          required
          autocomplete="off"
          defaultValue={`${context}-restored`}
        />
      </DialogButton>
      <DialogButton label="Purge" title={`Purge ${id}`} submit="Purge entry" confirm={id} run={purge}>
        <p>
          This destroys {describeLoss(comparison)}, and cannot be undone. Snapshots and scheduled events are
          not compared. The node has retained the entry because {keptBecause}.
        </p>
        {!isRedundant(comparison) && (
          <p>
            To save the events first, run <code>myelin quarantine export {id}</code> against this node.
          </p>
        )}
      </DialogButton>
    </>
  )
}

function NextStep({ context, dcb, events, hasState, node, adminNode }: QuarantineRestoreResult) {
  return (
    <>
      <p>
        Restored {formatCount(events, 'event')}
        {!hasState && ', without snapshots, scheduled events, persistent streams and changed tags'}.
      </p>
      <p>
        To use them, create the {dcb && 'DCB '}context <b>{context}</b> with {node} as a member, on the
        Contexts page
        {adminNode && ` of the dashboard at ${formatAddress(adminNode.host, adminNode.httpPort)}`}. If {node}{' '}
        is not in a cluster, initialise one on the Overview page first.
      </p>
    </>
  )
}
