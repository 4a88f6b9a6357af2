import { isDeepStrictEqual } from 'node:util'
import type { RpcClient } from '../../peers/index.js'
import type { TransactionStamp } from '../../storage/index.js'
import type { ContextRecord } from '../metadata/records.js'
import { ClusterRpc, type HistoryAnswer } from '../rpc/protocol.js'

export interface LeaderHistoryOptions {
  readonly rpc: RpcClient
  readonly leaderOf: (group: number) => string | undefined
}

/** How a local store that ends with a given transaction relates to the leader's. `unknown`: retention has removed one of the two. */
export type HistoryRelation = 'contained' | 'longer' | 'different' | 'unknown'

/** Asks the leader of a context for its transaction at a token. Throws while there is no leader, or it does not answer. */
export function askLeader(
  { name, group }: ContextRecord,
  token: number,
  { rpc, leaderOf }: LeaderHistoryOptions
): Promise<HistoryAnswer> {
  const leader = leaderOf(group)
  if (leader === undefined) throw new Error(`${name} has no leader`)
  return rpc.call(leader, ClusterRpc.history, { name, group, token })
}

/** Compares the transaction `last`, which holds the last local event, with the leader's answer for that token (Raft §5.3). */
export function relationTo(
  { nextToken, stamp }: HistoryAnswer,
  token: number,
  last: TransactionStamp | undefined
): HistoryRelation {
  if (token < 0) return 'contained'
  if (token >= nextToken) return 'longer'
  if (stamp === undefined || last === undefined) return 'unknown'
  return isDeepStrictEqual(stamp, last) ? 'contained' : 'different'
}
