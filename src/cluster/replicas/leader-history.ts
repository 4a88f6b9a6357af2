import { isDeepStrictEqual } from 'node:util'
import type { TransactionHeader } from '../../storage/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextRecord } from '../metadata/records.js'
import { ClusterRpc, type TransactionLookupResponse } from '../rpc/protocol.js'

export interface LeaderHistoryOptions extends ClusterDeps {
  readonly leaderOf: (group: number) => string | undefined
}

/** How a local store's history relates to the leader's. `unknown` means that retention has removed one of the transactions to compare. */
export type HistoryComparison = 'contained' | 'longer' | 'different' | 'unknown'

/** Fetches the leader's transaction at a token. Throws if the context has no leader, and rejects if the leader does not respond. */
export function queryLeaderHistory(
  { name, group }: ContextRecord,
  token: number,
  { rpc, leaderOf }: LeaderHistoryOptions
): Promise<TransactionLookupResponse> {
  const leader = leaderOf(group)
  if (leader === undefined) throw new Error(`${name} has no leader`)
  return rpc.call(leader, ClusterRpc.history, { name, group, token })
}

/** Compares `last`, the newest local transaction, with the leader's transaction at the same token (log matching, Raft §5.3). */
export function compareWithLeader(
  { nextToken, stamp }: TransactionLookupResponse,
  token: number,
  last: TransactionHeader | undefined
): HistoryComparison {
  if (token < 0) return 'contained'
  if (token >= nextToken) return 'longer'
  if (stamp === undefined || last === undefined) return 'unknown'
  return isDeepStrictEqual(stamp, last) ? 'contained' : 'different'
}
