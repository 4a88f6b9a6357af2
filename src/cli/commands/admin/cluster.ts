import type { LocalNodeJson, NodeJson } from '../../../api/index.js'
import type { HealthReport } from '../../../cluster/index.js'
import { escapeLine } from '../../../kernel/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { ParsedArguments } from '../../options.js'
import { type AdminClient, HttpStatusError } from './admin-client.js'
import { sortedTable } from './table.js'
import { formatTlsOptions } from './tls-options.js'

/** Prints the table to standard output, where scripts parse it, and any health findings to standard error. */
export const cluster: AdminCommand = {
  name: 'cluster',
  summary: 'list the nodes of the cluster, and report any problems',
  failureCode: 1,
  run: async (args, client, warn) => {
    const text = await client.list<NodeJson>('/v1/public', formatNodes)
    for (const finding of await findings(client)) warn(formatFinding(finding, args))
    return text
  }
}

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
      : [`${status} - ${escapeLine(summary)}`, ...findings.map(finding => formatFinding(finding, args))]
    return { text: `${lines.join('\n')}\n`, exitCode: EXIT_CODES[status] }
  }
}

/** The column `Role` appears only if a node has a role of its own, because scripts written for Axon Server parse this table. */
function formatNodes(nodes: readonly NodeJson[]): string {
  const hasRoles = nodes.some(({ role }) => role !== undefined && role !== 'PRIMARY')
  return sortedTable(
    {
      Name: 40,
      Hostname: 40,
      'gRPC Port': -10,
      'HTTP Port': -10,
      ...(hasRoles && { Role: 15 }),
      Connected: 0
    },
    nodes.map(({ name, hostName, grpcPort, httpPort, role, connected }) => [
      name,
      hostName,
      grpcPort,
      httpPort,
      ...(hasRoles ? [role] : []),
      connected ? '*' : ''
    ])
  )
}

/** Formats a health finding as one line. Its commands get the TLS options of the current command, because they need them too. */
export function formatFinding(
  { title, meaning, quote, remedy, since }: HealthReport['findings'][number],
  args: ParsedArguments
): string {
  const options = formatTlsOptions(args)
  // No final period, because most remedies end with a command that operators copy.
  const reported = quote === undefined ? '' : ` Reported error: ${quote}.`
  const line = `${title} (since ${new Date(since).toISOString()}). ${meaning}.${reported} ${remedy}`
  return escapeLine(line).replace(/ -S '?https:/g, server => options + server)
}

export const HEALTH_REPORT_PATH = '/v1/public/health-report'

async function findings(client: AdminClient): Promise<HealthReport['findings']> {
  try {
    return (await client.get<Partial<HealthReport>>(HEALTH_REPORT_PATH)).findings ?? []
  } catch (error) {
    // Other servers that implement the protocol do not have this endpoint.
    if (error instanceof HttpStatusError && error.status === 404) return []
    throw error
  }
}

async function fetchStatus(client: AdminClient): Promise<Status> {
  const [health, me] = await Promise.all([
    client.get<HealthReport>(HEALTH_REPORT_PATH),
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
