import type { Transformations } from '../../state.js'
import { Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatNumber } from '../format.js'

const STATES = {
  ACTIVE: 'Collecting changes',
  CANCELLED: 'Cancelled',
  APPLYING: 'Applying',
  APPLIED: 'Applied'
}
const OLD_CONTENT = { kept: 'May remain on disk until compaction', erasing: 'Being erased', erased: 'Erased' }

/** Shows the latest transformations of a context, and each node's progress in applying them. */
export function TransformationTables({ newest, work }: Transformations) {
  return (
    <>
      <Table
        title="Transformations"
        rows={newest}
        textOf={row => row.id}
        isExcerpt
        columns={[
          { title: 'Description', cell: row => row.description },
          { title: 'State', cell: row => STATES[row.state] },
          { title: 'Changes', kind: 'numeric', cell: row => formatNumber(row.sequence + 1) },
          { title: 'Applied at', cell: row => row.appliedAtMs >= 0 && <Time ms={row.appliedAtMs} /> },
          { title: 'Applied by', cell: row => row.applyRequester },
          { title: 'ID', kind: 'code', cell: row => row.id }
        ]}
      />
      <Table
        title="Progress of transformations"
        rows={work}
        textOf={row => row.node}
        columns={[
          { title: 'Node', cell: row => row.node },
          { title: 'Events left to rewrite', kind: 'numeric', cell: row => formatNumber(row.eventsLeft) },
          { title: 'Old content', cell: row => OLD_CONTENT[row.oldContent] },
          work.some(row => row.obstacle) && {
            title: 'Blocked because',
            cell: row => row.obstacle && <Status is="broken">{row.obstacle}</Status>
          }
        ]}
      />
    </>
  )
}
