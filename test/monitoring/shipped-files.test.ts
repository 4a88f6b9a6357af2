import t from 'tap'
import { FINDING_KINDS } from '../support/declarations.js'
import {
  alertRules,
  dashboardPanels,
  documentedMetrics,
  metricOf,
  panelQueries,
  readShipped
} from './shipped-files.js'

const KINDS = Object.keys(FINDING_KINDS)

t.test('every alert links to a page and a heading of the manual', async t => {
  for (const { alert, annotations } of alertRules()) {
    const links = KINDS.map(kind =>
      annotations.runbook.replace('{{ $labels.kind | toLower }}', kind.toLowerCase())
    )
    for (const link of new Set(links)) {
      const [path, anchor] = link.split('#')
      const headings = [...readShipped(path!).matchAll(/^#+ (.+)/gm)]
      const anchors = headings.map(([, text]) =>
        text!
          .toLowerCase()
          .replace(/[^\w -]/g, '')
          .replaceAll(' ', '-')
      )
      t.ok(anchor === undefined || anchors.includes(anchor), `${alert}: ${link}`)
    }
  }
})

t.test(
  'every panel has a data source, a unit, legends that name its labels, and a place of its own',
  async t => {
    const cells = new Set<string>()
    const panels = dashboardPanels()
    t.equal(new Set(panels.map(({ id }) => id)).size, panels.length)
    for (const { title, type, gridPos, datasource, fieldConfig, targets = [] } of panels) {
      const { x, y, w, h } = gridPos
      const before = cells.size
      for (let i = 0; i < w * h; i++) cells.add(`${x + (i % w)} ${y + Math.floor(i / w)}`)
      t.ok(x + w <= 24 && cells.size === before + w * h, `${title} fits`)
      if (type === 'row') continue
      t.match(
        { datasource, ...fieldConfig.defaults },
        { datasource: { uid: /^\$\{datasource\}$/ }, unit: String },
        title
      )
      for (const { expr, legendFormat = '', instant } of targets) {
        // Over a range, a stat panel would keep showing the last value after all nodes have stopped.
        t.ok(type === 'stat' ? instant : legendFormat !== '', `${title} is current, or has a legend`)
        const kept = /by \(([^)]*)\)/.exec(expr)?.[1]?.split(', ')
        for (const [, label] of legendFormat.matchAll(/\{\{(\w+)\}\}/g))
          t.ok(kept?.includes(label!) ?? true, `${title} keeps ${label}`)
      }
    }
  }
)

t.test('the alerts and panels use only metrics and kinds of finding that exist', async t => {
  const known = documentedMetrics()
  const text = [...alertRules(), ...panelQueries()].map(({ expr }) => expr).join('\n')
  const names = new Set(text.match(/\b(myelin|axon|disk|process|grpc)_\w+/g))
  t.ok(names.size > 20)
  t.same(
    [...names].filter(name => !known.has(metricOf(name, known))),
    []
  )
  const kinds = [...text.matchAll(/kind[=!~]+"([^"]+)"/g)].flatMap(([, list]) => list!.split('|'))
  t.same(
    kinds.filter(kind => !KINDS.includes(kind)),
    []
  )
})
