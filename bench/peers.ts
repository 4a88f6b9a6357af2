// Runs the benchmarks behind docs/benchmarks.md, stores their results, and writes the page and its charts.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { repository } from '../test/support/repository.js'
import { Run } from './measuring/run.js'
import { BENCHMARK_OPTIONS, overrides, select } from './options.js'
import { renderPage } from './page/page.js'
import { describeEnvironment, RESULTS_FILE, type Results, resultsText } from './page/results.js'
import { SCENARIOS, type ScenarioName } from './scenarios/index.js'

const { values } = parseArgs({ options: { ...BENCHMARK_OPTIONS, 'render-only': { type: 'boolean' } } })
const file = join(repository, RESULTS_FILE)
const results: Results = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
// Filling 100 million events takes hours, so those sections are measured only if `--only` names them.
const offered = (Object.keys(SCENARIOS) as ScenarioName[]).filter(
  name => values.only !== undefined || !name.startsWith('scale-')
)
const names = values['render-only'] ? [] : select(offered, values.only)
const environment = names.length > 0 ? describeEnvironment() : undefined

for (const name of names) {
  console.log(`== ${name}`)
  const run = new Run(overrides(values))
  await SCENARIOS[name](run)
  const options = Object.entries(values).flatMap(([option, value]) =>
    option === 'only' ? [] : [`--${option} ${value}`]
  )
  results[name] = { ...environment!, options, products: [...run.products], rows: run.rows }
  // Each section is saved at once, in case a later one fails.
  writeFileSync(file, resultsText(results))
  writePage()
}
if (names.length === 0) writePage()
console.log('wrote docs/benchmarks.md')

/** Renders from the file, whose numbers are rounded, so that `--render-only` gives the same page. */
function writePage(): void {
  for (const [path, text] of Object.entries(renderPage(JSON.parse(readFileSync(file, 'utf8')))))
    writeFileSync(join(repository, path), text)
}
