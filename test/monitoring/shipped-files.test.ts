import t from 'tap'
import { CLUSTER_FINDING_KINDS, PROBLEM_KINDS } from '../../src/kernel/index.js'
import { alertRules, documentedMetrics, metricOf, panelQueries, readShipped } from './shipped-files.js'

const KINDS = Object.keys({ ...CLUSTER_FINDING_KINDS, ...PROBLEM_KINDS })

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
