import { formatAddress, formatList } from '../../kernel/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { NodeInfo } from '../metadata/node-info.js'
import type { ClusterFacts } from './facts.js'
import type { Finding } from './report.js'

/** The operator-facing text of a finding. */
export type FindingText = Pick<Finding, 'title' | 'meaning' | 'remedy'>

/** Returns the base URL of a node's HTTP API, for use in suggested commands. */
export function nodeUrl({ hostName, httpPort }: NodeInfo, { http }: ClusterFacts): string {
  return `${http?.scheme ?? 'http'}://${formatAddress(hostName, httpPort)}${http?.contextPath ?? ''}`
}

/**
 * Names the operations that an outage of these contexts blocks: appends, or configuration changes if only `_admin` is affected.
 */
export function blockedOperations(contexts: readonly string[]): string {
  const stores = contexts.filter(name => name !== ADMIN_CONTEXT)
  return stores.length === 0 ? 'changes to nodes, contexts and users' : `appends to ${formatList(stores)}`
}

/** Returns the headline for an outage of these contexts, such as "Appends to orders are blocked". */
export function describeBlocked(contexts: readonly string[]): string {
  const operations = blockedOperations(contexts)
  return `${operations[0]!.toUpperCase()}${operations.slice(1)} are blocked`
}
