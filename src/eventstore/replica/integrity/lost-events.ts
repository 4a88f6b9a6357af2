import {
  type FileSystem,
  type LostFrames,
  RECORD_HEADER_BYTES,
  type RebuildOptions,
  rebuildSegment,
  type SegmentSummary,
  StorageCorruptionError,
  scanFile,
  type TokenRange
} from '../../../storage/index.js'
import { scanFrames } from '../../core/append/transaction-scan.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import { decodeRun } from '../../core/index/extent-index.js'
import { type MapKey, mapKey } from '../../core/index/map-key.js'
import { type LostEventIdentity, placeholderFrames } from '../../core/placeholders.js'
import {
  BUCKET_BYTES,
  bucketForContext,
  bucketRange,
  decodeSortable,
  KeyKind
} from '../../core/state/keys.js'
import { subtractRanges } from '../../core/token-ranges.js'
import type { PlaceholderScope } from './repairable-files.js'

export interface PlaceholderOptions extends Pick<CoreDeps, 'fs' | 'store'> {
  readonly keySpace: number
  readonly dcb?: boolean | undefined
  readonly scope: PlaceholderScope
}

/** Bytes to reserve for the last placeholder, not counting its aggregate id. */
const LAST_PLACEHOLDER_BYTES = 128

interface Loss {
  readonly frames: LostFrames
  readonly identities: LostEventIdentity[]
}

/** A lost event, detected as a gap in its aggregate's sequence numbers. Its file position is between `after` and `before`. */
interface Gap extends LostEventIdentity {
  readonly after: number
  readonly before: number
}

/**
 * Determines which events of a segment are missing from every source. Also determines their aggregates, so that the placeholders keep
 * sequence numbers contiguous. Returns the token ranges of the lost events (excluding deleted events), and the `fill` function for the
 * rebuild. This is expensive: it does a trial rebuild of the segment, and scans the context's whole aggregate index.
 */
export async function planPlaceholders(
  options: PlaceholderOptions,
  rebuilding: RebuildOptions
): Promise<{ readonly lost: TokenRange[]; readonly fill: (lost: LostFrames) => Buffer }> {
  const isDcb = options.dcb === true
  const { deletedBefore = 0 } = rebuilding
  const byToken = new Map<number, Loss>()
  const trial = await rebuildSegment(options.fs, {
    ...rebuilding,
    fill: frames => {
      if (options.scope === 'deleted' && frames.firstToken + frames.count > deletedBefore)
        throw new StorageCorruptionError(
          `no source has an intact copy of event ${Math.max(frames.firstToken, deletedBefore)}`
        )
      byToken.set(frames.firstToken, { frames, identities: [] })
      return placeholderFrames(frames, [], isDcb)
    }
  })
  const losses = [...byToken.values()]
  const lost = subtractRanges(
    losses.map(({ frames }) => [frames.firstToken, frames.firstToken + frames.count]),
    [[0, deletedBefore]]
  )
  const highest = await identifyByIndex(options, trial, losses)
  identifyByGaps(await findGaps(options.fs, rebuilding.path, trial, highest), losses)
  return {
    lost,
    fill: frames => {
      const { identities = [] } = byToken.get(frames.firstToken) ?? {}
      const last = identities.at(-1)
      // A transformation may have shortened the segment, but the index still holds the original positions.
      const end =
        coversSegment(frames, trial) && trial.version
          ? (last?.position ?? 0) + LAST_PLACEHOLDER_BYTES + Buffer.byteLength(last?.aggregateId ?? '')
          : 0
      return placeholderFrames(
        { ...frames, length: Math.max(frames.length, end - frames.position) },
        identities,
        isDcb
      )
    }
  }
}

function coversSegment({ count }: LostFrames, { segment, nextToken }: SegmentSummary): boolean {
  return count === nextToken - segment
}

/**
 * Uses the stored index to fill in the aggregate and sequence number of each lost event. Returns a function that looks up an aggregate's
 * highest indexed sequence number (-1 if it has none).
 */
async function identifyByIndex(
  { store, keySpace }: PlaceholderOptions,
  summary: SegmentSummary,
  losses: Loss[]
) {
  for await (const [key, value] of store.iterate(bucketRange(KeyKind.aggregateRun, keySpace))) {
    const extent = decodeSortable(key, key.length - 8)
    if (extent < summary.segment || extent >= summary.nextToken) continue
    const aggregateId = key.toString('utf8', BUCKET_BYTES + 2, key.length - 8)
    const { firstSequence, positions } = decodeRun(extent, value)
    for (const [i, original] of positions.entries()) {
      const position = losses[0]?.frames.currentPositionOf(original) ?? original
      losses
        .find(
          ({ frames }) =>
            frames.position <= position &&
            (position < frames.position + frames.length || coversSegment(frames, summary))
        )
        ?.identities.push({ aggregateId, sequenceNumber: firstSequence + i, position })
    }
  }
  for (const { identities } of losses) identities.sort((a, b) => a.position! - b.position!)
  const bucket = bucketForContext(KeyKind.highestSequence, keySpace)
  return async (aggregateId: string) => {
    const value = await store.get(Buffer.concat([bucket, Buffer.from(aggregateId, 'utf8')]))
    return value === undefined ? -1 : decodeSortable(value)
  }
}

/** Finds lost events from gaps in sequence numbers. This is needed for the active segment, whose stored index is incomplete. */
async function findGaps(
  fs: FileSystem,
  path: string,
  summary: SegmentSummary,
  highestIndexed: (aggregateId: string) => Promise<number>
): Promise<Gap[]> {
  if (summary.fileLength > summary.dataLength) return []
  const jumps: { aggregateId: string; from: number; to: number; after: number; before: number }[] = []
  const last = new Map<MapKey, { readonly sequenceNumber: number; readonly position: number }>()
  const file = await fs.open(path, 'read')
  await scanFile(file, summary, (record, at) => {
    const { aggregateIds, sequenceNumbers, frameOffsets } = scanFrames(record.events, record.count)
    for (const [i, aggregateId] of aggregateIds.entries()) {
      if (aggregateId === undefined) continue
      const { sequenceNumber: from = -1, position: after = 0 } = last.get(mapKey(aggregateId)) ?? {}
      const to = sequenceNumbers[i]!
      const position = at + RECORD_HEADER_BYTES + frameOffsets[i]!
      if (to > from + 1) jumps.push({ aggregateId, from, to, after, before: position })
      last.set(mapKey(aggregateId), { sequenceNumber: to, position })
    }
  }).finally(() => file.close())
  const gaps: Gap[] = []
  for (const { from, to, ...gap } of jumps) {
    const first = Math.max(from, await highestIndexed(gap.aggregateId)) + 1
    for (let sequenceNumber = first; sequenceNumber < to; sequenceNumber++)
      gaps.push({ ...gap, sequenceNumber })
  }
  return gaps
}

/** If a lost event could belong to several aggregates, it is assigned to the aggregate whose next intact event comes first. */
function identifyByGaps(gaps: readonly Gap[], losses: readonly Loss[]): void {
  for (const { aggregateId, sequenceNumber, after, before } of gaps.toSorted((a, b) => a.before - b.before)) {
    losses
      .find(
        ({ frames, identities }) =>
          identities.length < frames.count && after < frames.position && frames.position < before
      )
      ?.identities.push({ aggregateId, sequenceNumber })
  }
}
