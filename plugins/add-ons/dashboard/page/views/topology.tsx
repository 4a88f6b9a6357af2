import { Fragment } from 'preact'
import type { State } from '../../state.js'
import { formatNumber } from '../format.js'
import { applications } from '../history.js'
import { buildGraph, type Edge } from './graph.js'

const TITLES = ['Applications', 'Nodes', 'Contexts']
/** Maximum vertical offset of a column, in rows. Columns are centred, so without a limit a long one could push the others out of view. */
const INDENT_ROWS_MAX = 3

/**
 * Draws which applications are connected to which nodes, and which nodes hold which contexts. The boxes are laid out by CSS, so that they
 * fit any window. The edges between two columns are an SVG that is stretched over the gap, and whose unit is one row.
 */
export function Topology({ state }: { state: State }) {
  const { columns, edges } = buildGraph(state, applications.value)
  const rows = Math.max(...columns.map(boxes => boxes.length))
  const indentOf = (column: number) =>
    Math.min(INDENT_ROWS_MAX, (rows - Math.max(1, columns[column]!.length)) / 2)
  const pathOf = ({ column, from, to }: Edge) => {
    const [start, end] = [indentOf(column) + from + 0.5, indentOf(column + 1) + to + 0.5]
    return `M0 ${start}C0.5 ${start} 0.5 ${end} 1 ${end}`
  }
  return (
    <section class="panel" aria-label="Topology">
      <div class="topology" style={{ '--rows': rows }}>
        {columns.map((boxes, column) => (
          <Fragment key={TITLES[column]}>
            {column > 0 && (
              <svg viewBox={`0 0 1 ${rows}`} preserveAspectRatio="none" aria-hidden="true">
                {[...edges]
                  .filter(([, edge]) => edge.column === column - 1)
                  .map(([key, edge]) => (
                    <path
                      key={key}
                      class={edge.kind}
                      d={pathOf(edge)}
                      stroke-width={1.25 + 1.5 * Math.log10(1 + edge.perSecond)}
                    >
                      <title>{formatNumber(edge.perSecond)} per second</title>
                    </path>
                  ))}
              </svg>
            )}
            <div>
              <small>{TITLES[column]}</small>
              <div class="boxes" style={{ '--indent': indentOf(column) }}>
                {column === 0 && boxes.length === 0 && <small>None connected</small>}
                {boxes.map(({ name, note, href, severity }) => (
                  <a key={href} href={href} class={severity} title={`${name} ${note}`}>
                    <b>{name}</b>
                    <small>{note}</small>
                  </a>
                ))}
              </div>
            </div>
          </Fragment>
        ))}
      </div>
      <p class="legend">
        <span class="works">leader</span>
        <span>connection or member</span>
        <span class="broken">failing or down</span>Thicker lines carry more traffic.
      </p>
    </section>
  )
}
