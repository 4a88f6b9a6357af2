import type { RecordSource, SegmentSummary, TokenRange } from '../../storage/index.js'

/** The sources, other than the replica itself, that one repair attempt can read records from. */
export interface RepairSources {
  readonly records: readonly RecordSource[]
  /** Returns the members that this attempt could not reach, each with the reason. */
  unavailable(): readonly string[]
  /** Excludes members whose history has diverged from this replica's. From then on, `unavailable` lists them. */
  excludeForked(): Promise<void>
  /** Asks the other members to verify their copies of these events. Until a member does so, it may report a corrupt replica as intact. */
  check(ranges: readonly TokenRange[]): Promise<void>
  /** Returns, for each node including this one, the corrupt events that were found intact in its repair directories. */
  recoverableEvents(): Promise<ReadonlyMap<string, RecoverableEvents>>
  /** Returns the segments overlapping `range` that other members have offloaded. */
  stubs(range: TokenRange): Promise<readonly SegmentSummary[]>
  /**
   * Returns summaries of the files that start at token `segment` on other members, highest version first. If `nextToken` is given, each
   * member describes the file that it would build for exactly that token range. If `versionMin` is given, each member, including this one,
   * also describes the files with which it rejoined the context, from that version onward.
   */
  summaries(segment: number, nextToken?: number, versionMin?: number): Promise<readonly SegmentSummary[]>
}

/** Corrupt events that have an intact but unverified copy in repair directories (`folders`). Sent to peers as JSON. */
export interface RecoverableEvents {
  readonly folders: readonly string[]
  readonly ranges: readonly TokenRange[]
}
