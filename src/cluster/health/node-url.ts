import { formatAddress } from '../../kernel/index.js'
import type { NodeInfo } from '../metadata/node-info.js'
import type { ClusterFacts } from './facts.js'

/** Returns the base URL of a node's HTTP API, for use in suggested commands. */
export function nodeUrl({ hostName, httpPort }: NodeInfo, { http }: ClusterFacts): string {
  return `${http?.scheme ?? 'http'}://${formatAddress(hostName, httpPort)}${http?.contextPath ?? ''}`
}
