import { formatAddress, shellQuote } from '../../kernel/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { ClusterObservation, NodeObservation } from './observation.js'

/** Returns the base URL of a node's HTTP API. A node that has never reported its scheme and context path is assumed to share ours. */
function nodeUrl(node: NodeObservation, facts: ClusterObservation): string {
  const { scheme = 'http', contextPath = '' } = node.http ?? facts.http ?? {}
  return `${scheme}://${formatAddress(node.hostName, node.http?.port ?? node.httpPort)}${contextPath}`
}

/**
 * Returns the `myelin` command with these arguments, addressed to `node` and quoted for a POSIX shell. In a finding, a command either ends
 * the remedy or stands in double quotes, so that nobody copies punctuation with it.
 */
export function formatCommand(
  args: readonly string[],
  node: string | undefined,
  facts: ClusterObservation
): string {
  const target = facts.nodes.find(({ name }) => name === node)
  const server = target === undefined ? [] : ['-S', nodeUrl(target, facts)]
  return ['myelin', ...args, ...server].map(shellQuote).join(' ')
}

/** Like `formatCommand`, for a command that changes the cluster and must therefore go to a reachable member of `_admin`. */
export function formatAdminCommand(args: readonly string[], facts: ClusterObservation): string {
  const { members = [] } = facts.contexts.find(({ context }) => context === ADMIN_CONTEXT) ?? {}
  const reachable = facts.nodes
    .filter(({ name, connected }) => connected && members.some(({ node }) => node === name))
    .map(({ name }) => name)
  return formatCommand(
    args,
    reachable.includes(facts.node) ? facts.node : (reachable[0] ?? facts.node),
    facts
  )
}

/** Appends the command that verifies a remedy which the operator has to carry out by other means. */
export function withVerification(remedy: string, facts: ClusterObservation): string {
  return `${remedy}. Then check the status: ${formatCommand(['status'], facts.node, facts)}`
}
