import type { ErasureList, ErasureStatus, OlderCopy } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { Select } from '../components/form.js'
import { Heading, Status } from '../components/layout.js'
import { Loaded } from '../components/loaded.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatCount, formatNames, NO_VALUE } from '../format.js'
import { encodeQueryString, link, navigate, route } from '../route.js'

const KINDS = {
  erase: 'Erase',
  shred: 'Shred',
  rotation: 'Secret rotation',
  transformation: 'Transformation'
}
const COPY_KINDS = {
  backup: 'Backup',
  preserved: 'Preserved store',
  quarantine: 'Quarantine entry',
  restored: 'Restored directory',
  context: 'Another context'
}
const OLD_CONTENT = { kept: 'not compacted yet', erasing: 'erasing', erased: 'erased', unknown: 'unknown' }

/** Lists the erasures of one context, with the members and the copies that may still hold their old content. */
export function Erasures({ state }: { state: State }) {
  const names = state.contexts.filter(row => row.mayListErasures).map(row => row.name)
  const { context = names.find(name => name === 'default') ?? names[0], before } = route.value.parameters
  const path = `internal/erasures?${encodeQueryString({ context, before })}`
  return (
    <>
      <Heading title="Erasures" note="The records name neither the people nor the data that was erased.">
        <Select
          key={context}
          label="Context"
          name="context"
          options={names}
          initial={context}
          onSelect={selected => navigate('erasures', { context: selected })}
        />
      </Heading>
      <Loaded<ErasureList> key={path} path={path}>
        {list => <ErasureTables {...list} />}
      </Loaded>
    </>
  )
}

function ErasureTables({ context, isRecording, erasures, copies, unchecked }: ErasureList) {
  if (!isRecording)
    return (
      <p class="callout degraded">
        Erasures leave no record until all members have reported that they support it.
      </p>
    )
  const last = erasures.at(-1)?.number ?? 1
  const olderThan = ({ number }: ErasureStatus) => {
    const older = copies.filter(({ predatesFrom = Infinity }) => predatesFrom <= number)
    const known = older.length === 0 ? 'None known' : formatCount(older.length, 'copy', 'copies')
    return unchecked.length === 0 ? known : `${known}, possibly more`
  }
  return (
    <>
      {unchecked.map(({ node, reason }) => (
        <p key={node + reason} class="callout degraded">
          The backups and detached replicas of {node} are unknown: {reason}.
        </p>
      ))}
      {erasures[0]?.members.some(each => each.oldContent === 'kept' && !each.obstacle) && (
        <p class="callout degraded">
          The old content stays on the disks until the context is compacted. To do that now, run{' '}
          <code>myelin erasures -c {context} --compact</code>
        </p>
      )}
      <Table
        title="Records"
        rows={erasures}
        textOf={row => row.id}
        isExcerpt
        empty={`No erasure is recorded in ${context}.`}
        columns={[
          { title: 'Number', cell: row => row.number },
          { title: 'Time', cell: row => <Time ms={row.atMs} /> },
          { title: 'Kind', cell: row => KINDS[row.kind] },
          { title: 'By', cell: row => row.requester },
          {
            title: 'Size',
            cell: ({ events, subjects = 0 }) =>
              formatCount(events ?? subjects, events === undefined ? 'subject' : 'event')
          },
          { title: 'On the members', cell: row => <Completion {...row} /> },
          { title: 'Older copies', cell: olderThan }
        ]}
      >
        {last > 1 && (
          <a class="button" href={link('erasures', { context, before: last })}>
            Earlier erasures
          </a>
        )}
      </Table>
      <Table
        title="Older copies"
        rows={copies}
        textOf={row => `${row.nodes} ${row.context} ${row.directory}`}
        empty="No known backup or detached replica predates these erasures."
        columns={[
          { title: 'Kind', cell: row => COPY_KINDS[row.kind] },
          { title: 'Directory', kind: 'code', cell: row => row.directory ?? NO_VALUE },
          { title: 'Context', cell: row => row.context ?? NO_VALUE },
          { title: 'Nodes', cell: row => formatNames(row.nodes) },
          { title: 'Time', cell: row => (row.atMs === undefined ? NO_VALUE : <Time ms={row.atMs} />) },
          { title: 'Predates', cell: row => <Predated {...row} /> }
        ]}
      />
    </>
  )
}

function Completion({ isComplete, members }: ErasureStatus) {
  if (isComplete) return <Status is="works">Complete</Status>
  return (
    <>
      <Status is="degraded">Incomplete</Status>
      {members.map(({ node, oldContent, obstacle }) => (
        <small key={node}>
          {node}: {obstacle ?? OLD_CONTENT[oldContent]}
        </small>
      ))}
    </>
  )
}

function Predated({ predatesFrom, hasOtherErasures }: OlderCopy) {
  return (
    <>
      {predatesFrom === undefined ? NO_VALUE : `Erasure ${predatesFrom} and later`}
      {hasOtherErasures && (
        <small>Has erasures that this context lacks. If a restore has undone them, repeat them.</small>
      )}
    </>
  )
}
