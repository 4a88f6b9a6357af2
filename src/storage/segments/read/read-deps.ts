import type { Segment } from '../segment.js'
import type { SegmentList } from '../segment-list.js'
import type { Corruption, EventOverlay } from '../types.js'
import type { EventTail } from '../write/event-tail.js'
import type { BlockReader } from './block-reader.js'

/** The components that the readers of one context share. */
export interface SegmentReadDeps {
  readonly segments: SegmentList
  readonly tail: EventTail
  readonly blocks: BlockReader
  /** Handles a failed read: resolves if the read should be retried, and otherwise rethrows the error. */
  readonly recover: (segment: Segment, error: unknown, known: Corruption | undefined) => Promise<void>
  corrections?: EventOverlay
}
