import type { EventSegments } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import type { StateCore } from '../../core/feature.js'
import type { Transformation } from './transformation.js'

/** Positions in a file have 32 bits. This leaves room for appends to the active segment after the check. */
const FILE_BYTES_MAX = 3 * 1024 * 1024 * 1024
/** What the footer of a file grows by for each changed event, rounded up. */
export const FOOTER_BYTES_PER_CHANGE = 9

export function rewrittenBytesMax(
  { firstToken, nextToken, fileLength }: ReturnType<EventSegments['segmentOf']>,
  { extent }: Transformation
): number {
  const ifAllGrow = (nextToken - firstToken) * (extent.eventBytesMax + FOOTER_BYTES_PER_CHANGE)
  return fileLength + Math.min(extent.growthBytes, ifAllGrow)
}

/** Each new file replaces its old one at once. So the disk needs room for the largest segment, and for what all of them grow. */
export async function checkSpaceToApply(
  { segments, options }: Pick<StateCore, 'segments' | 'options'>,
  transformation: Transformation
): Promise<void> {
  const { from, to, growthBytes } = transformation.extent
  let largestBytes = 0
  for (let token = Math.max(from, segments.firstToken); token < to; ) {
    const segment = segments.segmentOf(token)
    if (rewrittenBytesMax(segment, transformation) > FILE_BYTES_MAX)
      throw new ServerError(
        'AXONIQ-2001',
        `The transformation adds ${growthBytes} bytes, so that an event file could grow beyond ${FILE_BYTES_MAX}: cancel it, and split it into smaller ones`
      )
    if (!segments.retention.isOffloaded(segment.firstToken))
      largestBytes = Math.max(largestBytes, segment.fileLength)
    token = segment.nextToken
  }
  await checkSpace(options, largestBytes + growthBytes)
}

export async function checkSpace(
  { fs, directory, freeBytesMin }: ContextOptions,
  bytes: number
): Promise<void> {
  const missing = bytes + freeBytesMin - (await fs.freeBytes(directory))
  if (missing <= 0) return
  throw new ServerError(
    'AXONIQ-9100',
    `The disk of ${directory} has too little space: the new event files need ${bytes} bytes, and ${freeBytesMin} must stay free (myelin.storage.free-bytes-min). Free ${missing} more bytes`
  )
}
