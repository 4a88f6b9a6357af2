import type { MetricJson, MetricNames } from '../../../api/index.js'
import { AnswerError } from './admin-call.js'
import type { AdminCommand } from './admin-command.js'
import { table } from './table.js'

const PATH = '/actuator/metrics'

export const metrics: AdminCommand = {
  name: 'metrics',
  group: 'Metrics',
  summary: 'list the metrics of a node whose names begin with axon',
  description:
    'Each line has the count or value, summed over all tags and cut to a whole number; -o json prints an object with the exact values. If the actuator has its own port (management.server.port), give that port with -S.',
  options: [{ flags: '--all', description: 'also list the metrics with other names' }],
  example: 'metrics',
  run: async (given, call, warn) => {
    const { names } = await call.get<MetricNames>(PATH)
    const values: [name: string, value: number][] = []
    for (const name of names.filter(name => given.has('all') || name.startsWith('axon')).sort()) {
      try {
        values.push([name, countOrValue(await call.get<MetricJson>(`${PATH}/${encodeURIComponent(name)}`))])
      } catch (error) {
        // A metric may be gone by now, with the client or context that it measured.
        if (!(error instanceof AnswerError)) throw error
        warn(`${name}: ${error.message}`)
      }
    }
    if (call.isJson) return `${JSON.stringify(Object.fromEntries(values))}\n`
    return table(
      [50, -10],
      values.map(([name, value]) => [name, Math.trunc(value)])
    )
  }
}

function countOrValue({ measurements }: MetricJson): number {
  return Number(
    measurements.findLast(({ statistic }) => statistic === 'COUNT' || statistic === 'VALUE')?.value
  )
}
