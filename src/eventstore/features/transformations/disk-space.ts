import type { EventSegments } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import type { StateServices } from '../../core/feature.js'
import type { Transformation } from './transformation.js'

/** Maximum size of a rewritten file. File offsets have 32 bits, and the active segment needs headroom to grow after the size check. */
const FILE_BYTES_MAX = 3 * 1024 * 1024 * 1024
/** Growth of a file's footer per changed event, in bytes, rounded up. */
export const FOOTER_BYTES_PER_CHANGE = 9

/** Returns an upper bound on the size of a segment file after the transformation, in bytes. */
export function rewrittenSegmentBytesMax(
  { firstToken, nextToken, fileLength }: ReturnType<EventSegments['segmentOf']>,
  { extent }: Transformation
): number {
  const ifAllGrow = (nextToken - firstToken) * (extent.eventBytesMax + FOOTER_BYTES_PER_CHANGE)
  return fileLength + Math.min(extent.growthBytes, ifAllGrow)
}

/**
 * Checks that a transformation can be applied. Files are replaced one at a time, so the disk needs space for the largest segment plus the
 * total growth. Throws AXONIQ-9100 if space is insufficient, or AXONIQ-2001 if a file could become too large.
 */
export async function checkSpaceToApply(
  { segments, options }: Pick<StateServices, 'segments' | 'options'>,
  transformation: Transformation
): Promise<void> {
  const { from, to, growthBytes } = transformation.extent
  let largestBytes = 0
  for (let token = Math.max(from, segments.firstToken); token < to;) {
    const segment = segments.segmentOf(token)
    if (rewrittenSegmentBytesMax(segment, transformation) > FILE_BYTES_MAX)
      throw new ServerError(
        'AXONIQ-2001',
        `The transformation adds ${growthBytes} bytes, so an event file could grow beyond ${FILE_BYTES_MAX} bytes. Cancel it and split it into smaller transformations`
      )
    if (!segments.retention.isOffloaded(segment.firstToken))
      largestBytes = Math.max(largestBytes, segment.fileLength)
    token = segment.nextToken
  }
  await checkDiskSpace(options, largestBytes + growthBytes)
}

/** Throws AXONIQ-9100 if writing `bytes` would leave less than the configured minimum of free disk space. */
export async function checkDiskSpace(
  { fs, directory, freeBytesMin }: ContextOptions,
  bytes: number
): Promise<void> {
  const missing = bytes + freeBytesMin - (await fs.freeBytes(directory))
  if (missing <= 0) return
  throw new ServerError(
    'AXONIQ-9100',
    `Not enough disk space for ${directory}: the new event files need ${bytes} bytes, and ${freeBytesMin} bytes must stay free (myelin.storage.free-bytes-min). Free ${missing} more bytes`
  )
}
