import type { CorruptSegment, RecordSource, SegmentSummary, TokenRange } from '../../../storage/index.js'
import type { ContextDefinition } from '../../core/event-store-options.js'
import type { RepairSources } from '../../core/ports.js'

/** The event files of one replica, which is either running or closed because of corruption. */
export interface RepairableFiles {
  readonly definition: ContextDefinition
  /** Whether the replica is closed. A closed replica does not participate in its replication group until it is repaired. */
  readonly isClosed: boolean
  readonly corrupt: readonly CorruptSegment[]
  /** The first retained token. Earlier events have been deleted. */
  readonly firstToken: number
  /** The replica's records, as a source for repairing other replicas. */
  readonly source: RecordSource
  /** Repairs a corrupt file. If an event has no intact copy, restores the verifiable records and throws a StorageCorruptionError. */
  repair(segment: number, sources: RepairSources): Promise<void>
  /** Returns the expected summary of a segment's file, or undefined if it is unknown. */
  expected(segment: number): SegmentSummary | undefined
  /**
   * Like `repair`, but writes placeholders for events that have no intact copy. Returns the token ranges of those events, excluding deleted
   * ones. No checksum can verify the result, so the caller must vet the sources (see `unverified-repair.ts`).
   */
  rebuildWithPlaceholders(segment: number, options: PlaceholderRebuildOptions): Promise<TokenRange[]>
}

export interface PlaceholderRebuildOptions {
  readonly sources: readonly RecordSource[]
  readonly scope: PlaceholderScope
  /** The stubs that other members have for any events of the segment being rebuilt. */
  readonly stubs?: readonly SegmentSummary[]
}

/** Which events may be replaced with placeholders. With `deleted`, the loss of a retained event throws a StorageCorruptionError. */
export type PlaceholderScope = 'deleted' | 'any'

/** The repair sources of a replica that has no peers. */
export const NO_REPAIR_SOURCES: RepairSources = {
  records: [],
  unavailable: () => [],
  excludeForked: async () => {},
  check: async () => {},
  recoverableEvents: async () => new Map(),
  stubs: async () => [],
  summaries: async () => []
}
