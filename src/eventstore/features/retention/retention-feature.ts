import type { ContextStore } from '../../core/context-store.js'
import { encodeEntry } from '../../core/entry.js'
import type { Feature } from '../../core/feature.js'
import { Pace } from '../../core/read/pace.js'
import { encodeOrdered } from '../../core/state/keys.js'
import { prepareDeletion } from './prepare-deletion.js'
import {
  DELETION_FEATURE_VERSION,
  type Deletion,
  encodeDeletion,
  encodeTimeMark,
  RetentionEntry,
  type TimeMark
} from './retention-entries.js'
import { RetentionKey, RetentionState, type SavedRetention } from './retention-state.js'

/** From this feature version on, every member can open a store with stubs, or without its first files. */
const RETENTION_FEATURE_VERSION = 3

/**
 * The steps of retention that go through the log. `src/cluster/tiering` decides when to take them. Each rejects while a member runs a
 * release that does not know it.
 */
export class RetentionCalls {
  constructor(private readonly store: ContextStore) {}

  /** True when all members know every step. */
  get isSupported(): boolean {
    return this.store.state.featureVersion >= DELETION_FEATURE_VERSION
  }

  /** Allows primaries to drop the segments before this token that the secondaries have. */
  async expireBefore(token: number): Promise<void> {
    await this.#propose(RetentionEntry.expireBefore, encodeOrdered(token), RETENTION_FEATURE_VERSION)
  }

  /** Seals the active segment on every replica, unless it is empty. Resolves with a token at which a segment begins on all of them. */
  async sealSegment(): Promise<number> {
    return (await this.#propose(RetentionEntry.seal, Buffer.alloc(0))) as number
  }

  /** The clocks must have been read after the events before the mark were stored. `isSeal`: the token is a result of `sealSegment`. */
  async markTime(mark: TimeMark, isSeal: boolean): Promise<void> {
    await this.#propose(RetentionEntry.timeMark, encodeTimeMark(mark, isSeal))
  }

  /** A bounded step towards deleting the events before this token. Changes nothing. Rejects if the events cannot be read. */
  prepareDeletion(before: number): Promise<Deletion> {
    const { streamsEnded, parts, options } = this.store
    const caller = {
      get cancelled() {
        return streamsEnded.aborted
      }
    }
    return this.store.read(state =>
      prepareDeletion(state, before, new Pace(caller, options.clock, parts.dcb.turns))
    )
  }

  /** Deletes events on all members, for good. False: they have changed since `prepareDeletion`, and nothing was deleted. */
  async delete(deletion: Deletion): Promise<boolean> {
    return (await this.#propose(RetentionEntry.delete, encodeDeletion(deletion))) === true
  }

  /** True: reads and conditions treat deleted events as if they had never existed, and deletions leave no tombstones. */
  async ignoreDeleted(ignores: boolean): Promise<void> {
    await this.#propose(RetentionEntry.ignoreDeleted, Buffer.of(Number(ignores)))
  }

  async #propose(kind: number, body: Buffer, rules = DELETION_FEATURE_VERSION): Promise<unknown> {
    const { state, options } = this.store
    if (state.featureVersion < rules)
      throw new Error(
        'Old events are kept, because not all members have confirmed that their version has retention: update and start all of them'
      )
    // `store.propose` refuses when the disk is nearly full, which is when these entries are needed most.
    return options.sequencer.propose(options.group, encodeEntry(this.store.header(kind), body))
  }
}

export const retentionFeature: Feature<RetentionState, RetentionCalls, SavedRetention | undefined> = {
  entryKinds: RetentionEntry,
  keyKinds: RetentionKey,
  featureVersion: DELETION_FEATURE_VERSION,
  open: (context, saved) => new RetentionState(context, saved),
  serve: store => new RetentionCalls(store)
}
