import type { State } from '../../state.js'
import { ScrollPanel } from '../components/table.js'
import { formatNumber, shorten } from '../format.js'
import { applications } from '../history.js'
import { buildGraph, type Edge } from './graph.js'

const TITLES = ['Applications', 'Nodes', 'Contexts']
const BOX = { width: 250, height: 54 }
const COLUMN_STEP = 465
const ROW_STEP = 68
const TOP = 32
/** Maximum vertical offset of a column, in rows. Columns are centred, so without a limit a long one could push the others out of view. */
const INDENT_ROWS_MAX = 3

/** Draws which applications are connected to which nodes, and which nodes hold which contexts. */
export function Topology({ state }: { state: State }) {
  const { columns, edges } = buildGraph(state, applications.value)
  const rows = Math.max(...columns.map(boxes => boxes.length))
  const middleOf = (column: number, row: number) =>
    TOP + BOX.height / 2 + (row + Math.min(INDENT_ROWS_MAX, (rows - columns[column]!.length) / 2)) * ROW_STEP
  const pathOf = ({ column, from, to }: Edge) => {
    const [left, right] = [column * COLUMN_STEP + BOX.width, (column + 1) * COLUMN_STEP]
    const [start, end] = [middleOf(column, from), middleOf(column + 1, to)]
    return `M${left} ${start}C${(left + right) / 2} ${start} ${(left + right) / 2} ${end} ${right} ${end}`
  }
  return (
    <ScrollPanel label="Topology">
      <svg
        class="topology"
        viewBox={`-2 0 ${2 * COLUMN_STEP + BOX.width + 4} ${TOP + rows * ROW_STEP}`}
        aria-label="Cluster diagram. The tables below contain the same data."
      >
        {TITLES.map((title, column) => (
          <text key={title} class="note" x={column * COLUMN_STEP} y="14">
            {title}
          </text>
        ))}
        {columns[0]!.length === 0 && (
          <text class="note" y={middleOf(0, -0.5) + 4}>
            None connected
          </text>
        )}
        {[...edges].map(([key, edge]) => (
          <path
            key={key}
            class={edge.kind}
            d={pathOf(edge)}
            stroke-width={1.25 + 1.5 * Math.log10(1 + edge.perSecond)}
          >
            <title>{formatNumber(edge.perSecond)} per second</title>
          </path>
        ))}
        {columns.map((boxes, column) =>
          boxes.map(({ name, note, href, severity }, row) => (
            <a key={href} href={href} class={severity}>
              <title>{`${name} ${note}`}</title>
              <g transform={`translate(${column * COLUMN_STEP} ${middleOf(column, row) - BOX.height / 2})`}>
                <rect {...BOX} rx="10" />
                <circle cx="19" cy="27" r="4.5" />
                <text x="34" y="23">
                  {shorten(name, 24)}
                </text>
                <text x="34" y="41" class="note">
                  {note}
                </text>
              </g>
            </a>
          ))
        )}
      </svg>
      <p class="legend">
        <span class="works">leader</span>
        <span>connection or member</span>
        <span class="broken">failing or down</span>Thicker lines carry more traffic.
      </p>
    </ScrollPanel>
  )
}
