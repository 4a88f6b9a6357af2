import type { LocalNodeJson } from '../../../api/index.js'
import type { HealthReport } from '../../../cluster/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { AdminClient } from './admin-client.js'
import { formatFinding } from './cluster.js'

/** The states and exit codes of Nagios plugins, which most monitoring systems understand. */
const EXIT_CODES = { OK: 0, WARNING: 1, CRITICAL: 2, UNKNOWN: 3 }
const STATES = { works: 'OK', degraded: 'WARNING', broken: 'CRITICAL' } as const

interface Status extends Partial<HealthReport> {
  readonly status: keyof typeof EXIT_CODES
  readonly summary: string
}

export const status: AdminCommand = {
  name: 'status',
  summary: 'summarize the health of the cluster in one line, then list any findings',
  description:
    'The exit code is 0 for OK, 1 for WARNING (everything works, but the cluster is at risk), 2 for CRITICAL, and 3 for UNKNOWN (the node does not respond, or rejects the request).',
  failureCode: EXIT_CODES.UNKNOWN,
  run: async (args, client) => {
    const found = await fetchStatus(client).catch(
      ({ message }: Error): Status => ({ status: 'UNKNOWN', summary: message })
    )
    const { status, summary, findings = [] } = found
    const lines = client.isJson
      ? [JSON.stringify({ ...found, findings })]
      : [`${status} - ${summary}`, ...findings.map(finding => formatFinding(finding, args))]
    return { text: `${lines.join('\n')}\n`, exitCode: EXIT_CODES[status] }
  }
}

async function fetchStatus(client: AdminClient): Promise<Status> {
  const [health, me] = await Promise.all([
    client.get<HealthReport>('/v1/public/verdict'),
    client.get<LocalNodeJson>('/v1/public/me')
  ])
  const [first, ...others] = health.findings
  if (health.severity !== 'broken' && me.contextNames.length === 0)
    return {
      status: 'CRITICAL',
      findings: health.findings,
      summary: `${me.name} has no contexts; add the node to a cluster with register-node. Run init-cluster only to bootstrap a new cluster`
    }
  const summary = (first?.title ?? 'all is well') + (others.length > 0 ? `, and ${others.length} more` : '')
  return { status: STATES[health.severity], summary, ...health }
}
