import { numberText } from '../measuring/report.js'

/** Myelin's rate in one row, relative to each of the systems that ran it. */
export interface BarGroup {
  readonly title: string
  readonly bars: readonly { readonly name: string; readonly ratio: number }[]
}

const WIDTH = 860
const LABELS_END = 310
const NAMES_START = 322
const PLOT = { start: 440, end: 810, top: 62 }
const BAR_STEP = 17
const GROUP_GAP = 9
/** The chart has its own background, so that it stays readable where a page's theme differs from the system's. */
const STYLE = `text{font:12px sans-serif;fill:#1f2328}.back{fill:#fff}.grid{stroke:#d1d9e0}.axis{stroke:#59636e}.ahead{fill:#0969da}.behind{fill:#bc4c00}
@media (prefers-color-scheme:dark){text{fill:#f0f6fc}.back{fill:#0d1117}.grid{stroke:#3d444d}.axis{stroke:#9198a1}.ahead{fill:#4493f8}.behind{fill:#f0883e}}`

/** Draws ratios as bars that start at 1. The scale is logarithmic and symmetric, so that half as fast is as long as twice as fast. */
export function ratioChart(title: string, groups: readonly BarGroup[]): string {
  const ratios = groups.flatMap(({ bars }) => bars.map(({ ratio }) => ratio))
  const octaves = Math.max(1, ...ratios.map(ratio => Math.ceil(Math.abs(Math.log2(ratio)))))
  const x = (ratio: number) =>
    Math.round(PLOT.start + ((PLOT.end - PLOT.start) * (Math.log2(ratio) + octaves)) / (2 * octaves))
  const bottom = PLOT.top + ratios.length * BAR_STEP + groups.length * GROUP_GAP
  const shapes = [
    `<rect class="back" width="${WIDTH}" height="${bottom + 8}"/>`,
    text(12, 22, 'start', title),
    text(x(1) - 14, 22, 'end', '← Myelin is slower'),
    text(x(1) + 14, 22, 'start', 'Myelin is faster →')
  ]
  for (let octave = -octaves; octave <= octaves; octave++) {
    const at = x(2 ** octave)
    shapes.push(
      `<path class="${octave === 0 ? 'axis' : 'grid'}" d="M${at} ${PLOT.top - 6}V${bottom}"/>`,
      text(at, PLOT.top - 12, 'middle', octave < 0 ? `1/${2 ** -octave}` : `${2 ** octave}`)
    )
  }
  let y = PLOT.top
  for (const group of groups) {
    shapes.push(
      `<path class="grid" d="M12 ${y - 6}H${WIDTH - 12}"/>`,
      text(LABELS_END, y + 11, 'end', group.title)
    )
    for (const { name, ratio } of group.bars) {
      const isAhead = ratio >= 1
      const size = `width="${Math.max(1, Math.abs(x(ratio) - x(1)))}" height="13"`
      shapes.push(
        text(NAMES_START, y + 11, 'start', name),
        `<rect class="${isAhead ? 'ahead' : 'behind'}" x="${Math.min(x(ratio), x(1))}" y="${y}" ${size}/>`,
        text(x(ratio) + (isAhead ? 4 : -4), y + 11, isAhead ? 'start' : 'end', numberText(ratio))
      )
      y += BAR_STEP
    }
    y += GROUP_GAP
  }
  const root = `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" viewBox="0 0 ${WIDTH} ${bottom + 8}" role="img">`
  return [root, `<title>${escaped(title)}</title>`, `<style>${STYLE}</style>`, ...shapes, '</svg>\n'].join(
    '\n'
  )
}

function text(x: number, y: number, anchor: string, content: string): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${escaped(content)}</text>`
}

function escaped(content: string): string {
  return content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}
