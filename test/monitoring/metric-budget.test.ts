import { readdirSync } from 'node:fs'
import t from 'tap'
import { PROPERTY_TABLE } from '../support/declarations.js'
import { alertRules, documentedMetrics, metricOf, panelQueries, readShipped, root } from './shipped-files.js'

const OWN_METRICS_MAX = 100
/** The metrics that mirror Axon Server's, including those that it has from Spring Boot. */
const MIRRORED = /^(axon|local|disk|jvm|logback|process|system)\.|^http\.server\.requests$/
/** Names in the manual that look like metrics, but are services, event types, metadata keys, files, hosts, tables or Java packages. */
const OTHER_NAMES =
  /^myelin[._]([A-Z]\w+|axon|checkpoints|conflict|encryption|events|example|omitted-entries|plugin|rejection|shredded|tag|token|ya?ml)(\.|$)/
/** This page has to name what a release has removed. */
const UPGRADE_GUIDE = 'how-to/upgrade.md'

const known = documentedMetrics()
const own = [...known].filter(([, { actuatorName }]) => !MIRRORED.test(actuatorName))

/** The names that start like our own metrics, with the page of each. The generated lists of metrics and properties do not count. */
const mentions = readdirSync(new URL('docs', root), { recursive: true, encoding: 'utf8' })
  .filter(path => path.endsWith('.md') && !/^reference.(metrics|configuration)\.md$/.test(path))
  .flatMap(page =>
    Array.from(
      readShipped(`docs/${page}`).matchAll(/(?<=`|\/metrics\/)(myelin|grpc[._]server)[._][\w.-]*[\w*]/g),
      ([name]) => ({ page, name })
    )
  )

t.test('the metrics of our own stay within their budget', async t => {
  t.ok(own.length > 0 && own.length <= OWN_METRICS_MAX, `${own.length} of at most ${OWN_METRICS_MAX}`)
})

t.test('an alert, a panel or a page needs each metric of our own', async t => {
  const queried = [...alertRules(), ...panelQueries()].flatMap(({ expr }) => expr.match(/\w+/g)!)
  const used = new Set([...queried, ...mentions.map(({ name }) => name)].map(name => metricOf(name, known)))
  t.same(
    own
      .filter(([name, { actuatorName }]) => !used.has(name) && !used.has(actuatorName))
      .map(([name]) => name),
    []
  )
})

t.test('the manual names only metrics that are served by default', async t => {
  const names = [
    ...own.flatMap(([name, { actuatorName }]) => [name, actuatorName]),
    ...PROPERTY_TABLE.map(({ name }) => name)
  ]
  // A page may name a family of metrics or properties by its prefix.
  const exists = (name: string) =>
    names.some(other => other === metricOf(name, known) || other.startsWith(name.replace(/(\.\*)?$/, '.')))
  t.same(
    mentions.filter(({ page, name }) => page !== UPGRADE_GUIDE && !exists(name) && !OTHER_NAMES.test(name)),
    []
  )
})
