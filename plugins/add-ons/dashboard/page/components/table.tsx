import type { ComponentChildren } from 'preact'
import { formatNumber } from '../format.js'
import { route, updateParameters } from '../route.js'
import { Button } from './layout.js'

const ROWS_PER_PAGE = 25
/** Minimum number of rows for a table to show a filter. */
const FILTER_ROWS_MIN = 6

export interface Column<T> {
  readonly title: string
  readonly cell: (row: T) => ComponentChildren
  readonly kind?: 'numeric' | 'actions' | 'code'
}

/** A numeric column. Clicking its title sorts the table by it, in descending order. */
interface NumericColumn<T> {
  readonly title: string
  readonly value: (row: T) => number | undefined
  readonly format?: (value: number | undefined) => ComponentChildren
}

interface TableProps<T> {
  /** The table heading. The URL parameters for the filter, sort order and page are derived from it. */
  readonly title: string
  readonly rows: readonly T[]
  /** `false` entries are skipped, which allows conditional columns. */
  readonly columns: readonly (Column<T> | NumericColumn<T> | false)[]
  /** Returns the text that identifies a row. The filter searches this text. */
  readonly textOf: (row: T) => string
  readonly empty?: ComponentChildren
  /** Whether the rows are only an excerpt of a longer list. Excerpts have no filter, because filtering part of a list would mislead. */
  readonly isExcerpt?: boolean
  /** Status text. It is shown next to the title, so that the buttons do not move when the text changes. */
  readonly status?: string
  readonly children?: ComponentChildren
}

/** A table with filtering, sorting and pagination. The children are its toolbar buttons. */
export function Table<T>(props: TableProps<T>) {
  const { title, rows, columns, textOf, empty, isExcerpt, status, children } = props
  const filterName = title.toLowerCase().replaceAll(' ', '-')
  const pageName = `${filterName}-page`
  const orderName = `${filterName}-by`
  const {
    [filterName]: filter = '',
    [orderName]: order,
    [pageName]: requestedPage = ''
  } = route.value.parameters
  const found =
    filter === '' ? rows : rows.filter(row => textOf(row).toLowerCase().includes(filter.toLowerCase()))
  const pages = Math.ceil(found.length / ROWS_PER_PAGE)
  const page = Math.max(1, Math.min(pages, Number.parseInt(requestedPage, 10) || 1))
  const shown = columns.filter(column => column !== false).map(withCell)
  const rank = shown.find(column => column.title === order)?.value
  const sorted = rank ? found.toSorted((one, other) => (rank(other) ?? -1) - (rank(one) ?? -1)) : found
  const sortBy = (title: string) =>
    updateParameters({ [orderName]: title === order ? undefined : title, [pageName]: undefined })
  return (
    <div class="block">
      <div class="heading">
        <h2>
          {title} {!isExcerpt && <span class="muted">{formatNumber(found.length)}</span>}
        </h2>
        {status && (
          <span class="muted" role="status">
            {status}
          </span>
        )}
        <div class="row">
          {pages > 1 && (
            <>
              <span class="muted">
                Page {page} of {pages}
              </span>
              <Button
                label="Previous"
                disabled={page === 1}
                onClick={() => updateParameters({ [pageName]: page - 1 })}
              />
              <Button
                label="Next"
                disabled={page === pages}
                onClick={() => updateParameters({ [pageName]: page + 1 })}
              />
            </>
          )}
          {!isExcerpt && (rows.length >= FILTER_ROWS_MIN || filter !== '') && (
            <input
              type="search"
              placeholder="Filter"
              aria-label={`Filter ${title}`}
              value={filter}
              onInput={event =>
                updateParameters({
                  [filterName]: event.currentTarget.value || undefined,
                  [pageName]: undefined
                })
              }
            />
          )}
          {children}
        </div>
      </div>
      <ScrollPanel label={title}>
        {found.length === 0 ? (
          <p class="empty">{rows.length === 0 ? (empty ?? 'None.') : 'Nothing matches the filter.'}</p>
        ) : (
          <table>
            <thead>
              <tr>
                {shown.map(({ title, kind, value }) => (
                  <th
                    key={title}
                    scope="col"
                    class={kind}
                    aria-sort={title === order ? 'descending' : undefined}
                  >
                    {value ? (
                      <Button label={title} title="Sort by this column" onClick={() => sortBy(title)} />
                    ) : (
                      title
                    )}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {sorted.slice((page - 1) * ROWS_PER_PAGE, page * ROWS_PER_PAGE).map(row => (
                <tr key={textOf(row)}>
                  {shown.map(({ title, kind, cell }) => (
                    <td key={title} class={kind} data-label={title}>
                      <div>{cell(row)}</div>
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </ScrollPanel>
    </div>
  )
}

function withCell<T>(column: Column<T> | NumericColumn<T>): Column<T> & Partial<NumericColumn<T>> {
  if ('cell' in column) return column
  const { value, format = formatNumber } = column
  return { ...column, kind: 'numeric', cell: row => format(value(row)) }
}

/** A scrollable panel for content that may be wider than the window. */
export function ScrollPanel({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: Only a focused element can be scrolled with the keyboard.
    <section class="panel scroller" aria-label={label} tabIndex={0}>
      {children}
    </section>
  )
}
