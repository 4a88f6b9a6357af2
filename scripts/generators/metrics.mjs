// Generates docs/reference/metrics.md from the calls that create measurements in src/ and plugins/.
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { findMetrics } from './metrics/find-metrics.mjs'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

/** The sections of the page. A metric goes into the first one whose pattern matches its name. */
const SECTIONS = [
  ['Status and cluster', /^myelin\.(status|replicas|replication|raft)\b/],
  ['Event processors and persistent streams', /^myelin\.(processors|streams)\./],
  ['Commands and queries', /^myelin\.(command|query|queries|messages|interceptor)\./],
  ['Event store', /^myelin\.(append|event|context|dcb|read|receipts|search|journal|transformation)\./],
  ['Backups, retention and repair', /^myelin\.(backup|retention|repair|quarantine|erasure)\./],
  ['Ports, limits and access control', /^(grpc|http|myelin\.(http|admission|access|tls))\./],
  ['Names shared with Axon Server', /^(axon|local)\./],
  ['Process and machine', /./]
]

export async function outputs() {
  const { prometheusName } = await import(new URL('plugins/rest/actuator/prometheus-text.js', dist).href)
  const { publicLabelsOf } = await import(new URL('src/kernel/public-labels.js', dist).href)
  const metrics = findMetrics(fileURLToPath(new URL('../../', import.meta.url)))
  const row = metric => {
    const { name, kind, unit = '', labels, description } = metric
    const marked = labels.map(label => `\`${label}\`${publicLabelsOf(name).has(label) ? '' : '†'}`)
    const type = kind === 'timer' ? 'summary' : kind
    const cells = [`\`${prometheusName(metric)}\``, `\`${name}\``, type, unit, marked.join(', '), description]
    return `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
  }
  const sectionOf = ({ name }) => SECTIONS.find(([, pattern]) => pattern.test(name))[0]
  const sections = SECTIONS.map(([title]) =>
    [`## ${title}\n`, HEAD, ...metrics.filter(metric => sectionOf(metric) === title).map(row)].join('\n')
  )
  return [{ path: 'docs/reference/metrics.md', content: `${[introduction, ...sections].join('\n\n')}\n` }]
}

const HEAD = '| Prometheus name | Actuator name | Type | Unit | Labels | Meaning |\n|---|---|---|---|---|---|'

const introduction = `# Metrics

<!-- Generated from the calls of counter(), gauge(), timer() and histogram() in src/ and plugins/; edit those and run npm run fix. -->

Every node serves its own metrics at \`/actuator/prometheus\`, and one at a time at \`/actuator/metrics/NAME\`.
[Monitor a cluster](../how-to/monitor-a-cluster.md) sets up Prometheus, alerts and a dashboard.

* Every series has the label \`axonserver\`, the name of the node that reports it. The label \`node\` names the node that it is about.
* **Labels marked † are private.** With access control on, a caller sees them only for the contexts in which it has a role. A caller
  without a token gets the totals of all contexts, without these labels.
* The number and the size of the series are [limited](limits.md#metrics-and-health). Series beyond the limits are added to one with the
  label \`overflow="true"\`.
* A histogram counts since startup, in buckets from 0.25 ms to 30 s, and can be aggregated over nodes and contexts.
* A summary has \`_count\`, \`_sum\` and \`_max\`, and usually the quantiles 0.5, 0.95 and 0.99. Those and the maximum cover the last
  \`axoniq.axonserver.metrics-interval\`. In the actuator, the quantiles are the metric \`NAME.percentile\`, with the tag \`phi\`.
* A metric appears once the thing that it measures exists. Axon Server's names from before 2023.2, such as \`axon.command.count\`, are
  absent with \`axoniq.axonserver.legacy-metrics-enabled=false\`.
* A request with \`?diagnostic=true\` also gets some metrics of internals, which \`myelin diagnose\` puts into a bug report. They are not
  listed here, and any release may change or remove them.`
