import type { SchedulesJson } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { Field, submittedValues } from '../components/form.js'
import { Button, ErrorMessage, Heading, TypeName } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { formatCount } from '../format.js'
import { encodeQueryString, navigate, route } from '../route.js'
import { usePolledJson } from '../server.js'
import { ContextNotFound, ContextSelect, selectedContext } from './context-select.js'
import { tagLinks } from './event-details.js'

/** Lists the scheduled events of a context. */
export function Schedules({ state }: { state: State }) {
  const context = selectedContext(state)
  const { prefix = '', all } = route.value.parameters
  if (context === undefined) return <ContextNotFound />
  const show = (event: Event) => navigate('schedules', submittedValues(event))
  return (
    <>
      <Heading
        title="Schedules"
        note="Events to be published later, earliest first. A filter sorts them by token."
      />
      <form key={location.hash} class="row panel padded filters" onSubmit={show}>
        <ContextSelect state={state} />
        <Field label="Key starts with" name="prefix" defaultValue={prefix} />
        <label class="check">
          <input type="checkbox" name="all" value="true" defaultChecked={all !== undefined} />
          Include failed
        </label>
        <button type="submit" class="primary">
          Show
        </button>
      </form>
      <ScheduleList
        key={context}
        context={context}
        isDcb={state.contexts.some(row => row.name === context && row.dcbContext)}
      />
    </>
  )
}

function ScheduleList({ context, isDcb }: { context: string; isDcb: boolean }) {
  const { prefix, all, after } = route.value.parameters
  const query = encodeQueryString({ context, prefix, all, after, limit: 25 })
  const { value: page, error } = usePolledJson<SchedulesJson>(`internal/scheduled-events?${query}`)
  if (page === undefined) return error ? <ErrorMessage message={error} /> : <p class="empty">Loading…</p>
  const showAfter = (after?: string) => navigate('schedules', { context, prefix, all, after })
  return (
    <Table
      title={`Scheduled events of ${context}`}
      rows={page.events}
      textOf={row => row.token}
      isExcerpt
      status={`${formatCount(page.pending, 'pending event')}, ${page.mode}`}
      empty="No scheduled events."
      columns={[
        { title: 'Due', cell: row => (row.failure ? `Failed: ${row.failure}` : <Time ms={row.dueMs} />) },
        { title: 'Token', kind: 'code', cell: row => row.token },
        { title: 'Type', cell: row => <TypeName name={row.type} /> },
        {
          title: isDcb ? 'Tags' : 'Aggregate',
          cell: row => (isDcb ? tagLinks(context, row.tags) : row.tags)
        },
        { title: 'Payload', kind: 'code', cell: row => row.preview }
      ]}
    >
      <Button label="First" disabled={!after} onClick={() => showAfter()} />
      <Button label="Next" disabled={page.next === ''} onClick={() => showAfter(page.next)} />
    </Table>
  )
}
