import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import { type ScannedEvent, ServerError, scanEvent } from '../../../wire/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState, StateServices } from '../../core/feature.js'
import { SnapshotStore } from './snapshot-store.js'

/** The log entry kinds for aggregate snapshots. The body of both is the snapshot as an encoded `Event`. */
export const SnapshotEntry = {
  /** Rejected if its sequence number is higher than that of the aggregate's last event. */
  checked: 2,
  /**
   * Stored without a check in `apply`. In a DCB context, the proposer has already checked the sequence number. Since
   * `SEQUENCE_CHECK_VERSION`, this kind is also used if the check is disabled on the proposer.
   */
  unchecked: 6
} as const

/**
 * Starting with this feature version, the entry kind determines whether a snapshot's sequence number is checked. In earlier versions, each
 * replica used its own setting.
 */
export const SEQUENCE_CHECK_VERSION = 2

export interface SnapshotOptions {
  /** axoniq.axonserver.check-sequence-nr-for-snapshots */
  readonly checkSnapshotSequence: boolean
}

export interface SnapshotStateDeps {
  readonly options: SnapshotOptions
  readonly aggregates: { prepareSequences(aggregateIds: readonly string[]): Promise<void> | undefined }
}

/** Applies the entries that store snapshots. */
export class SnapshotState implements FeatureState<number> {
  readonly stored: SnapshotStore

  constructor(
    private readonly context: StateServices,
    count: number,
    private readonly deps: SnapshotStateDeps
  ) {
    this.stored = new SnapshotStore(context, count)
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    if (kind === SnapshotEntry.unchecked) return undefined
    return this.deps.aggregates.prepareSequences([scanEvent(entryBody(data)).aggregateIdentifier])
  }

  apply({ kind }: EntryHeader, entry: CommittedEntry): ServerError | undefined {
    const event = entryBody(entry.data)
    const head = scanEvent(event)
    const refusal = kind === SnapshotEntry.checked ? this.#check(head) : undefined
    if (refusal === undefined) this.stored.put(head.aggregateIdentifier, head.sequenceNumber, event)
    return refusal
  }

  save(): number {
    return this.stored.count
  }

  async close(): Promise<void> {
    this.stored.close()
  }

  #check({ aggregateIdentifier, sequenceNumber }: ScannedEvent): ServerError | undefined {
    const { featureVersion, index } = this.context
    if (featureVersion < SEQUENCE_CHECK_VERSION && !this.deps.options.checkSnapshotSequence) return undefined
    const highest = index.highestSequence(aggregateIdentifier)
    assert(highest !== undefined, 'prepare() must be called before apply()')
    return sequenceNumber <= highest
      ? undefined
      : invalidSnapshotError({ aggregateIdentifier, sequenceNumber }, highest)
  }
}

/** Creates the error for an invalid snapshot sequence number. The tests of released clients compare this exact text. */
export function invalidSnapshotError(
  { aggregateIdentifier, sequenceNumber }: Pick<ScannedEvent, 'aggregateIdentifier' | 'sequenceNumber'>,
  highest: number
): ServerError {
  return new ServerError(
    'AXONIQ-2000',
    `Invalid sequence number while storing snapshot. Highest aggregate ${aggregateIdentifier} sequence number: ${highest}, snapshot sequence ${sequenceNumber}.`
  )
}
