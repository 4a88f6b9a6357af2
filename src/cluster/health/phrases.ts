import { formatAddress, formatList, shellQuote } from '../../kernel/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import { DEFAULT_INTERNAL_PORT } from '../metadata/node-info.js'
import { Advice, advise } from './advice.js'
import type { FindingKind } from './finding-kinds.js'
import type { ClusterObservation, ContextObservation, NodeObservation } from './observation.js'
import type { Finding } from './report.js'

/** The operator-facing text of a finding. */
export interface FindingText extends Pick<Finding, 'title' | 'meaning'> {
  readonly remedy: string | Advice
}

/** A finding before its title, meaning and remedy have been written. */
export interface FindingDraft extends Pick<Finding, 'severity' | 'contexts' | 'nodes'> {
  readonly kind: FindingKind
  /** The contexts that are still available, but would not survive one more node failure. */
  readonly atRisk: readonly string[]
  /** Whether the report also has a `broken` finding. */
  readonly hasBrokenFinding: boolean
}

/** Names the operations that are blocked while these contexts are down: appends, or configuration changes if only `_admin` is down. */
export function formatBlockedOperations(contexts: readonly string[]): string {
  const stores = contexts.filter(name => name !== ADMIN_CONTEXT)
  return stores.length === 0 ? 'changes to nodes, contexts and users' : `appends to ${formatList(stores)}`
}

/** Returns the headline for an outage of these contexts, such as "Appends to orders are blocked". */
export function outageTitle(contexts: readonly string[]): string {
  const operations = formatBlockedOperations(contexts)
  return `${operations[0]!.toUpperCase()}${operations.slice(1)} are blocked`
}

/** Returns the command that makes the node `name` rejoin the cluster by contacting the member `through`. */
export function formatRegisterNodeCommand(name: string, through: string, facts: ClusterObservation): Advice {
  const member = findNode(through, facts)
  const port = member?.grpcInternalPort ?? DEFAULT_INTERNAL_PORT
  const host = [
    '-h',
    member?.internalHostName ?? through,
    ...(port === DEFAULT_INTERNAL_PORT ? [] : ['-p', `${port}`])
  ]
  const { text } = formatCommand(['register-node'], name, facts)
  return new Advice([text, ...host.map(shellQuote)].join(' '), [
    { kind: 'run', node: name, args: ['register-node', ...host] }
  ])
}

export function findNode(
  name: string | undefined,
  { nodes }: ClusterObservation
): NodeObservation | undefined {
  return nodes.find(node => node.name === name)
}

export function findContexts(
  names: readonly string[],
  { contexts }: ClusterObservation
): ContextObservation[] {
  return contexts.filter(({ context }) => names.includes(context))
}

/** Returns the base URL of a node's HTTP API. A node that has never reported its scheme and context path is assumed to share ours. */
function nodeUrl(node: NodeObservation, facts: ClusterObservation): string {
  const { scheme = 'http', contextPath = '' } = node.http ?? facts.http ?? {}
  return `${scheme}://${formatAddress(node.hostName, node.http?.port ?? node.httpPort)}${contextPath}`
}

/**
 * Returns the `myelin` command with these arguments, addressed to `node` and quoted for a POSIX shell. In a finding, a command either ends
 * the remedy or stands in double quotes, so that nobody copies punctuation with it. Embed it with `advise`.
 */
export function formatCommand(
  args: readonly string[],
  node: string | undefined,
  facts: ClusterObservation
): Advice {
  const target = facts.nodes.find(({ name }) => name === node)
  const server = target === undefined ? [] : ['-S', nodeUrl(target, facts)]
  return new Advice(['myelin', ...args, ...server].map(shellQuote).join(' '), [{ kind: 'run', node, args }])
}

/** Like `formatCommand`, for a command that changes the cluster and must therefore go to a reachable member of `_admin`. */
export function formatAdminCommand(args: readonly string[], facts: ClusterObservation): Advice {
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
export function withVerification(remedy: string | Advice, facts: ClusterObservation): Advice {
  return advise`${remedy}. Then check the status: ${formatCommand(['status'], facts.node, facts)}`
}
