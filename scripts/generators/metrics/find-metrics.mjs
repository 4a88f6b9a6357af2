// Finds every metric by reading the source code. A running node would report only the metrics whose conditions it happens to meet.
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import ts from 'typescript'
import { Evaluator, UNKNOWN } from './evaluator.mjs'

/** The kernel's functions that create a measurement from `(name, description, value, tags, unit)`, with the kind of each. */
const FACTORIES = {
  counter: 'counter',
  gauge: 'gauge',
  maxGauge: 'gauge',
  timer: 'timer',
  histogram: 'histogram'
}
const KINDS = Object.values(FACTORIES)

/** Returns `{ name, kind, unit, labels, description }` for each default metric, sorted by name. Throws if a metric cannot be read. */
export function findMetrics(root) {
  const program = ts.createProgram(sourcePaths(root), { noResolve: true, noLib: true, types: [] })
  const evaluator = new Evaluator(program)
  const metrics = new Map()
  for (const node of evaluator.nodes) {
    const read = readerOf(node, evaluator)
    if (read === undefined || isDiagnostic(node)) continue
    const file = node.getSourceFile()
    const place = `${relative(root, file.fileName)}:${file.getLineAndCharacterOfPosition(node.getStart()).line + 1}`
    for (const found of evaluator.everyOutcome(read)) add(metrics, found, place)
  }
  return [...metrics.values()].sort((a, b) => a.name.localeCompare(b.name, 'en'))
}

function sourcePaths(root) {
  return ['src', 'plugins']
    .flatMap(area => readdirSync(join(root, area), { recursive: true }).map(path => join(root, area, path)))
    .filter(path => path.endsWith('.ts') && !/\/(page|node_modules)\//.test(path.slice(root.length)))
    .filter(path =>
      /\b(Measurement|MetricsSource|gauge|maxGauge|rateGauges)\b/.test(readFileSync(path, 'utf8'))
    )
    .sort()
}

function isDiagnostic({ parent }) {
  return ts.isCallExpression(parent) && parent.expression.text === 'diagnostic'
}

/** If the node creates a measurement, returns a function that evaluates it. */
function readerOf(node, evaluator) {
  const value = expression => expression && evaluator.evaluate(expression)
  if (
    ts.isCallExpression(node) &&
    ts.isIdentifier(node.expression) &&
    Object.hasOwn(FACTORIES, node.expression.text)
  ) {
    if (node.arguments.some(ts.isSpreadElement)) return undefined
    const [name, description, , tags, unit] = node.arguments
    const kind = FACTORIES[node.expression.text]
    const isDuration = kind === 'timer' || kind === 'histogram'
    return () => ({
      name: value(name),
      kind,
      description: value(description),
      tags: value(tags),
      unit: isDuration ? 'seconds' : value(unit)
    })
  }
  if (!ts.isObjectLiteralExpression(node)) return undefined
  const text = name => node.properties.find(member => member.name?.text === name)?.initializer?.text
  return KINDS.includes(text('kind')) && text('name') !== undefined
    ? () => evaluator.evaluate(node)
    : undefined
}

function add(metrics, { name, kind, description, tags = {}, unit }, place) {
  if (typeof name !== 'string' || typeof description !== 'string' || tags === UNKNOWN || unit === UNKNOWN)
    throw new Error(
      `${place}: cannot read the name, description, label names or unit of this metric for docs/reference/metrics.md. Build them from literals, constants, loops over constant arrays, and parameters of functions that are called by name`
    )
  const known = metrics.get(name) ?? { name, kind, unit, description, labels: [], place }
  if (known.kind !== kind || known.unit !== unit)
    throw new Error(`${place}: the metric ${name} has another type or unit in ${known.place}`)
  metrics.set(name, { ...known, labels: [...new Set([...known.labels, ...Object.keys(tags)])].sort() })
}
