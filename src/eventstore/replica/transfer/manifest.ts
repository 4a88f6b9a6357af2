import type { SegmentSummary } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'

/** Describes a context's checkpoint, without its keys. The sender offers it to the receiver as JSON. */
export interface TransferManifest extends FeatureCheckpoints {
  readonly format: number
  readonly contextId: number
  /** The sealed segments in token order, followed by the active segment. */
  readonly segments: readonly SegmentSummary[]
  /** First tokens of the segments that the sender has offloaded. */
  readonly dropped?: readonly number[]
}

/** The digest of the keys and values in the range `(start, end]`. The bounds are relative keys, without the key space. */
export interface KeyRangeDigest {
  readonly start: Buffer
  readonly end: Buffer
  readonly digest: string
}

/** The receiver's response to a manifest. It lists the data that the receiver already has. */
export interface ReceiverInventory {
  /** Number of bytes present for each segment in the manifest. */
  readonly segments: readonly number[]
  /** The key ranges present, sorted and non-overlapping. */
  readonly ranges: readonly KeyRangeDigest[]
}

/** The format that this build sends, and the highest that it accepts. */
export const MANIFEST_FORMAT = 4

/** Maximum number of ranges in an inventory. The keys of any further ranges are sent again. */
const RANGES_MAX = 8192
const RANGE_KEY_BYTES_MAX = 2 * 1024 * 1024

export function encodeManifest(manifest: TransferManifest): Buffer {
  return Buffer.from(JSON.stringify(manifest), 'utf8')
}

/** Parses a manifest. Throws AXONIQ-2200 if its format is newer than this build supports. */
export function decodeManifest(bytes: Buffer): TransferManifest {
  const manifest = JSON.parse(bytes.toString('utf8')) as TransferManifest
  if (manifest.format <= MANIFEST_FORMAT) return manifest
  throw new ServerError(
    'AXONIQ-2200',
    `A peer offered a state transfer in format ${manifest.format}, but this version supports only up to format ${MANIFEST_FORMAT}. Upgrade both nodes to the same version`
  )
}

export function encodeInventory({ segments, ranges }: ReceiverInventory): Buffer {
  const named: string[][] = []
  let bytes = 0
  for (const { start, end, digest } of ranges) {
    bytes += start.length + end.length
    if (named.length === RANGES_MAX || bytes > RANGE_KEY_BYTES_MAX) break
    named.push([start.toString('base64'), end.toString('base64'), digest])
  }
  return Buffer.from(JSON.stringify({ segments, ranges: named }), 'utf8')
}

export function decodeInventory(bytes: Buffer): ReceiverInventory {
  const { segments, ranges } = JSON.parse(bytes.toString('utf8')) as {
    segments: number[]
    ranges: [start: string, end: string, digest: string][]
  }
  return {
    segments,
    ranges: ranges.map(([start, end, digest]) => ({
      start: Buffer.from(start, 'base64'),
      end: Buffer.from(end, 'base64'),
      digest
    }))
  }
}
