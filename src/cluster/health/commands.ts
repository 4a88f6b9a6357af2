import { formatAddress } from '../../kernel/index.js'
import type { ClusterObservation, NodeObservation } from './observation.js'

/** Returns the base URL of a node's HTTP API. A node that has never reported its scheme and context path is assumed to share ours. */
export function nodeUrl(node: NodeObservation, facts: ClusterObservation): string {
  const { scheme = 'http', contextPath = '' } = node.http ?? facts.http ?? {}
  return `${scheme}://${formatAddress(node.hostName, node.httpPort)}${contextPath}`
}

/** Returns the `myelin` command with these arguments, addressed to `node` and quoted for a POSIX shell. */
export function formatCommand(args: readonly string[], node: string, facts: ClusterObservation): string {
  const target = facts.nodes.find(({ name }) => name === node)
  const server = target === undefined ? [] : ['-S', nodeUrl(target, facts)]
  return ['myelin', ...args, ...server].map(shellQuote).join(' ')
}

/** Appends the command that verifies a remedy which the operator has to carry out by other means. */
export function withVerification(remedy: string, facts: ClusterObservation): string {
  return `${remedy}. Then check the status: ${formatCommand(['status'], facts.node, facts)}`
}

function shellQuote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}
