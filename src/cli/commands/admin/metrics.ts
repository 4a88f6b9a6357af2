import type { MetricJson, MetricNames } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { HttpStatusError } from './admin-client.js'
import { fixedWidthTable } from './table.js'

const PATH = '/actuator/metrics'

export const metrics: AdminCommand = {
  name: 'metrics',
  summary: 'list a node\'s metrics whose names start with "axon"',
  description:
    "Each line shows the count or value, summed over all tags and truncated to an integer. With -o json, prints an object with the exact values. If the actuator has its own port (management.server.port), run the command in the node's directory, or specify that port with -S.",
  options: [{ flags: '--all', description: 'list all metrics, regardless of name' }],
  run: async (args, client, warn) => {
    const { names } = await client.get<MetricNames>(PATH)
    const values: [name: string, value: number][] = []
    for (const name of names.filter(name => args.has('all') || name.startsWith('axon')).sort()) {
      try {
        values.push([name, countOrValue(await client.get<MetricJson>(`${PATH}/${encodeURIComponent(name)}`))])
      } catch (error) {
        // The metric may have disappeared in the meantime, along with the client or context that it measured.
        if (!(error instanceof HttpStatusError)) throw error
        warn(`${name}: ${error.message}`)
      }
    }
    if (client.isJson) return `${JSON.stringify(Object.fromEntries(values))}\n`
    return fixedWidthTable(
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
