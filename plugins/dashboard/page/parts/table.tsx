import type { ComponentChildren } from 'preact'
import { number } from '../format.js'
import { amend, route } from '../route.js'

const ROWS_PER_PAGE = 25
/** Shorter lists need no filter. */
const FILTER_ROWS_MIN = 6

export interface Column<T> {
  readonly title: string
  readonly cell: (row: T) => ComponentChildren
  readonly kind?: 'figure' | 'actions' | 'code'
}

interface TableProps<T> {
  /** Also names the filter and the page in the link. */
  readonly title: string
  readonly rows: readonly T[]
  /** `false` leaves a column out. */
  readonly columns: readonly (Column<T> | false)[]
  /** Identifies a row. The filter searches in it. */
  readonly textOf: (row: T) => string
  readonly empty?: string
  /** The rows are only a part of a list, so a filter would mislead. */
  readonly isExcerpt?: boolean
  readonly children?: ComponentChildren
}

/** A list that is first filtered and then paged. The children are its buttons. */
export function Table<T>({ title, rows, columns, textOf, empty, isExcerpt, children }: TableProps<T>) {
  const filterName = title.toLowerCase().replaceAll(' ', '-')
  const pageName = `${filterName}-page`
  const { [filterName]: filter = '', [pageName]: wantedPage = '' } = route.value.parameters
  const found =
    filter === '' ? rows : rows.filter(row => textOf(row).toLowerCase().includes(filter.toLowerCase()))
  const pages = Math.ceil(found.length / ROWS_PER_PAGE)
  const page = Math.max(1, Math.min(pages, Number.parseInt(wantedPage, 10) || 1))
  const shown = columns.filter(column => column !== false)
  return (
    <div class="block">
      <div class="heading">
        <h2>
          {title} {!isExcerpt && <span class="soft">{number(found.length)}</span>}
        </h2>
        <div class="row">
          {pages > 1 && (
            <>
              <span class="soft">
                Page {page} of {pages}
              </span>
              <button type="button" disabled={page === 1} onClick={() => amend({ [pageName]: page - 1 })}>
                Previous
              </button>
              <button type="button" disabled={page === pages} onClick={() => amend({ [pageName]: page + 1 })}>
                Next
              </button>
            </>
          )}
          {!isExcerpt && (rows.length >= FILTER_ROWS_MIN || filter !== '') && (
            <input
              type="search"
              placeholder="Filter"
              aria-label={`Filter ${title}`}
              value={filter}
              onInput={event =>
                amend({ [filterName]: event.currentTarget.value || undefined, [pageName]: undefined })
              }
            />
          )}
          {children}
        </div>
      </div>
      <Scroller label={title}>
        {found.length === 0 ? (
          <p class="empty">{rows.length === 0 ? (empty ?? 'None.') : 'Nothing matches the filter.'}</p>
        ) : (
          <table>
            <thead>
              <tr>
                {shown.map(({ title, kind }) => (
                  <th key={title} scope="col" class={kind}>
                    {title}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {found.slice((page - 1) * ROWS_PER_PAGE, page * ROWS_PER_PAGE).map(row => (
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
      </Scroller>
    </div>
  )
}

/** A sheet for content that may be wider than the window. */
export function Scroller({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: A keyboard can scroll only what has the focus.
    <section class="sheet scroller" aria-label={label} tabIndex={0}>
      {children}
    </section>
  )
}
