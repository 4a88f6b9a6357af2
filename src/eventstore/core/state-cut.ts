/** A relative key (see `toRelativeKey`) and its value. */
export type StateItem = readonly [key: Buffer, value: Buffer]

/** What a feature needs to derive the state of a recovered copy from the later state of its source (ADR 70). */
export interface StateCut {
  /** The first token that the copy lacks. It starts a transaction, and is above the first token that retention has kept. */
  readonly nextToken: number
  /** The last instant before the cut, in milliseconds since the epoch. */
  readonly untilMs: number
  /** Whether some of the copied events are stored in DCB form. */
  readonly hasDcbEvents: boolean
  /** Whether the state may record transformations that some of the copied events have missed. */
  readonly mayLackChanges: boolean
  /** Yields the source's items of one key kind, in order. */
  items(kind: number): AsyncGenerator<StateItem>
  /** Adds an item to the copy. It replaces an earlier one with the same key. */
  put(key: Buffer, value: Buffer): Promise<void>
  /** Adds the source's items of one key kind to the copy: all, or those that pass `filter`. */
  carry(kind: number, filter?: (key: Buffer, value: Buffer) => boolean): Promise<void>
  /** Returns the last sequence number of each classic aggregate at the cut, or -1. Every call reads all events of the copy. */
  highestSequences(aggregateIds: readonly string[]): Promise<number[]>
  /** Returns whether an event was copied from a file that the transformation with this number had yet to rewrite. */
  isOutdated(token: number, transformation: number): boolean
}
