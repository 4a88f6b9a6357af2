import type { NodeJson } from '../../../api/index.js'
import type { HealthReport } from '../../../cluster/index.js'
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
  { title, meaning, remedy, since }: HealthReport['findings'][number],
  args: ParsedArguments
): string {
  const options = formatTlsOptions(args)
  // No final period, because most remedies end with a command that operators copy.
  const line = `${title} (since ${new Date(since).toISOString()}). ${meaning}. ${remedy}`
  return line.replace(/ -S '?https:/g, server => options + server)
}

async function findings(client: AdminClient): Promise<HealthReport['findings']> {
  try {
    return (await client.get<Partial<HealthReport>>('/v1/public/verdict')).findings ?? []
  } catch (error) {
    // Other servers that implement the protocol do not have this endpoint.
    if (error instanceof HttpStatusError && error.status === 404) return []
    throw error
  }
}
