import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { alternate, ratioOf } from '../../bench/measuring/rounds.js'
import { renderPage } from '../../bench/page/page.js'
import { RESULTS_FILE, type Results, resultsText } from '../../bench/page/results.js'
import { repository } from '../support/repository.js'

const read = (path: string) => readFileSync(join(repository, path), 'utf8')

function series(name: string, ...rates: number[]) {
  const samples = rates.map(perSecond => ({
    perSecond,
    p50Ms: 1,
    p99Ms: 20,
    cpuMicros: 50,
    mainMicros: 40,
    clientMicros: 5
  }))
  return { name, samples }
}

const RESULTS: Results = {
  'one-node': {
    date: '2026-01-02',
    build: 'Myelin 1.0.0',
    machine: 'Linux, 2 cores',
    options: ['--rounds 3'],
    products: ['Fast 1.2'],
    rows: [
      {
        title: 'append',
        series: [
          series('Myelin', 1000, 2000, 3000),
          series('Fast', 4000, 8000, 3000),
          series('Slow', 500, 1000, 1500)
        ]
      },
      { title: 'source & more', series: [series('Myelin', 10, 10, 10), series('Slow', 20, 20, 20)] }
    ]
  }
}

t.test('subjects are measured alternately, without their warm-up', async t => {
  let count = 0
  const subjects = ['a', 'b'].map(name => ({ name, measure: async () => ({ perSecond: ++count }) }))
  const [a, b] = await alternate(subjects, { rounds: 3, seconds: 1, warmUpSeconds: 1 })
  t.strictSame(
    [a, b].map(one => one!.samples.map(({ perSecond }) => perSecond)),
    [
      [3, 6, 7],
      [4, 5, 8]
    ]
  )
  t.equal(ratioOf(b!, a!, 'perSecond'), 8 / 7)
})

t.test(
  'the page opens with applications, and shows losses and wins with the median ratio of the rounds',
  async t => {
    const page = renderPage(RESULTS)['docs/benchmarks.md']!
    const [introduction, first] = page.split('\n## ')
    t.match(introduction, '(#limits-of-these-results)')
    t.match(first, /^A TypeScript application\n/)
    t.match(page, '--:|\n| append | one node | Fast | 0.25 |\n| source & more | one node | Slow | 0.50 |\n\n')
    t.match(page, '| append | Myelin | 2,000 |  | 1.00 / 20.0 | 50.0 (40.0) | 5.00 |')
    t.match(page, '|  | Fast | 4,000 | **0.25** | 1.00 / 20.0 | 50.0 | 5.00 |')
    t.match(page, '|  | Slow | 1,000 | 2.00 | ')
    t.match(
      page,
      '2026-01-02 with `npm run bench:peers -- --only one-node --rounds 3`: Myelin 1.0.0, Fast 1.2. Linux, 2 cores.'
    )
    t.match(page, 'Not measured yet. Run `npm run bench:peers -- --only failover`.')
  }
)

t.test(
  'losses in a large store and of an application are listed, but not those of Myelin to itself',
  async t => {
    const section = RESULTS['one-node']!
    const sizes = [series('small', 20), series('large', 10)]
    const peers = [series('Myelin', 10), series('Fast', 20)]
    const page = renderPage({
      growth: {
        ...section,
        rows: [
          { title: 'fill', series: sizes },
          { title: 'skewed', series: peers },
          { title: 'replay', series: sizes }
        ]
      },
      axon: { ...section, rows: [{ title: 'commands', series: [...peers, series('Myelin, local bus', 15)] }] }
    })['docs/benchmarks.md']!
    t.match(
      page,
      '--:|\n| skewed | large store | Fast | 0.50 |\n| commands | Axon Framework 4 | Fast | 0.50 |\n\n'
    )
    t.match(page, '| skewed | Myelin | 10.0 |')
    t.match(page, '--:|\n| replay | 40.0 → 40.0 (1.00) |')
    t.match(page, '|  | Myelin, local bus | 15.0 (1.50) | 1.00 (1.00) | 20.0 (1.00) |  | 50.0 (1.00) |')
  }
)

t.test('a chart draws a loss as long as a win of the same factor, on the other side of the axis', async t => {
  const chart = renderPage(RESULTS)['docs/images/benchmarks-one-node.svg']!
  const axis = Number(/class="axis" d="M(\d+)/.exec(chart)![1])
  const bars = [...chart.matchAll(/class="(ahead|behind)" x="(\d+)" y="\d+" width="(\d+)"/g)]
  const [quarter, twice, half] = bars.map(([, kind, x, width]) => ({
    kind,
    x: Number(x),
    width: Number(width)
  }))
  t.strictSame([quarter!.kind, twice!.kind, half!.kind], ['behind', 'ahead', 'behind'])
  t.strictSame([quarter!.x + quarter!.width, twice!.x, half!.x + half!.width], [axis, axis, axis])
  t.ok(Math.abs(twice!.width - half!.width) <= 1 && Math.abs(quarter!.width - 2 * half!.width) <= 2)
  t.match(chart, 'source &amp; more')
})

t.test('stored results can be read back', async t => {
  t.strictSame(JSON.parse(resultsText(RESULTS)), RESULTS)
})

t.test('the page and its charts match the stored results', async t => {
  for (const [path, text] of Object.entries(renderPage(JSON.parse(read(RESULTS_FILE)))))
    t.ok(read(path) === text, `${path} is current; otherwise run "npm run bench:peers -- --render-only"`)
})
