import { isDeepStrictEqual } from 'node:util'
import {
  ForkedStateError,
  findTransactionHeader,
  OfflineSegments,
  type SegmentDirectory,
  type SegmentSummary,
  StorageCorruptionError,
  type TransactionHeader
} from '../../../storage/index.js'
import type { ContextState } from '../../core/context-state.js'
import type { SegmentStaging } from './segment-staging.js'

/**
 * Throws a `ForkedStateError` unless the received segments contain this replica's last transaction, with the same tokens, log index, term
 * and time. These fields do not depend on segment sizes or transformations. Usually no file has to be read, because the staged segment
 * started as a copy of this replica's own file.
 *
 * The check passes if there is nothing to compare: retention has removed the transaction on either side, or this replica's file is corrupt.
 */
export async function requireSameHistory(
  { options, segments }: ContextState,
  flushed: readonly SegmentSummary[],
  staging: SegmentStaging
): Promise<void> {
  const last = flushed.findLast(({ dataLength }) => dataLength > 0)
  if (last === undefined) return
  const token = last.nextToken - 1
  const { nextToken } = staging.offered.at(-1)!
  if (token >= nextToken)
    throw new ForkedStateError(
      `This node has ${token + 1} events, but the leader's state has only ${nextToken}`
    )
  if (segments.retention.isOffloaded(last.segment) || staging.containsSegment(last)) return
  const theirs = await staging.stampAt(token)
  const mine = theirs && (await readLastStamp(options, last))
  if (mine !== undefined && !isDeepStrictEqual(mine, theirs))
    throw new ForkedStateError(`The leader's state and this node have different events at token ${token}`)
}

async function readLastStamp(
  location: SegmentDirectory,
  last: SegmentSummary
): Promise<TransactionHeader | undefined> {
  try {
    return await findTransactionHeader(last.nextToken - 1, visit =>
      new OfflineSegments(location).scan(last, visit)
    )
  } catch (error) {
    if (error instanceof StorageCorruptionError) return undefined
    throw error
  }
}
