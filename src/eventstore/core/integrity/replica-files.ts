import type { CorruptSegment, RecordSource, SegmentSummary, TokenRange } from '../../../storage/index.js'
import type { ContextDefinition } from '../event-store-options.js'
import type { Supply } from './named-folders.js'

/** The event files of one replica, whether it runs or corruption keeps it closed. */
export interface ReplicaFiles {
  readonly definition: ContextDefinition
  /** It takes no part in its replication group until it is repaired. */
  readonly isClosed: boolean
  readonly corrupt: readonly CorruptSegment[]
  /** The events before this token are deleted. */
  readonly firstToken: number
  /** Its records, for the repair of other replicas. */
  readonly source: RecordSource
  /** Restores a corrupt file. Unless each of its events is intact somewhere, it keeps what it can prove, and throws a StorageCorruptionError. */
  repair(segment: number, sources: RepairSources): Promise<void>
  /** What the file of a segment should hold; undefined if nothing says. */
  expected(segment: number): SegmentSummary | undefined
  /**
   * Like `repair`, but placeholders take the place of events that are intact nowhere. Returns their tokens, without the deleted ones.
   * No checksum proves the result, so the caller chooses the sources (`unproven-repair.ts`).
   */
  giveUp(segment: number, options: GiveUpOptions): Promise<TokenRange[]>
}

export interface GiveUpOptions {
  readonly sources: readonly RecordSource[]
  readonly scope: LossScope
  /** The overlapping segments that other members have offloaded. */
  readonly stubs?: readonly SegmentSummary[]
}

/** Which events may be given up. With `deleted`, the loss of any other event throws a StorageCorruptionError. */
export type LossScope = 'deleted' | 'any'

/** Where one attempt to repair a replica gets records from, apart from the replica itself. */
export interface RepairSources {
  readonly records: readonly RecordSource[]
  /** The members that could not be asked so far, each with the reason. */
  unavailable(): readonly string[]
  /** From now on, members whose history has forked from that of this replica give nothing, and count as unavailable. */
  excludeForked(): Promise<void>
  /** Has the other members check these events. Until one has noticed that they are corrupt there too, it counts as intact. */
  check(ranges: readonly TokenRange[]): Promise<void>
  /** By node, including this one: what the folders that were named there had of its corrupt events. */
  supplies(): Promise<ReadonlyMap<string, Supply>>
  /** The segments with any of these tokens that other members have offloaded. */
  stubs(range: TokenRange): Promise<readonly SegmentSummary[]>
  /**
   * The files that other members have from this token on, the newest version first. With `nextToken`, those that they would have up to
   * there. With `versionMin`, also files of at least that version in preserved stores that new members have brought back.
   */
  summaries(segment: number, nextToken?: number, versionMin?: number): Promise<readonly SegmentSummary[]>
}

export const NO_SOURCES: RepairSources = {
  records: [],
  unavailable: () => [],
  excludeForked: async () => {},
  check: async () => {},
  supplies: async () => new Map(),
  stubs: async () => [],
  summaries: async () => []
}
