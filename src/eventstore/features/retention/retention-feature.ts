import { encodeEntry } from '../../core/entry.js'
import { defineFeature, type StoreCore } from '../../core/feature.js'
import { encodeOrdered } from '../../core/state/keys.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { SavedFeatures } from '../../core/state-schema.js'
import { prepareDeletion } from './prepare-deletion.js'
import {
  DELETION_FEATURE_VERSION,
  type Deletion,
  encodeDeletion,
  encodeTimeMark,
  RetentionEntry,
  type TimeMark
} from './retention-entries.js'
import {
  deletedWithoutTrace,
  RetentionKey,
  RetentionState,
  type RetentionStateNeeds,
  type SavedRetention
} from './retention-state.js'

const NAME = 'retention'

/** From this feature version on, every member can open a store with stubs, or without its first files. */
const RETENTION_FEATURE_VERSION = 3

/** How far retention has come in one state of a context. The values follow the log until a state transfer replaces that state. */
export type RetentionProgress = Pick<
  RetentionState,
  'expiredBefore' | 'markedBefore' | 'lastSeal' | 'tombstonesWritten' | 'ignoresDeleted' | 'oldestMark'
>

/** The steps of retention that go through the log. `src/cluster/tiering` decides when to take them. Each rejects while a member runs a
 * release that does not know it.
 */
export class RetentionCalls {
  constructor(
    private readonly store: Pick<
      StoreCore,
      'options' | 'featureVersion' | 'streamsEnded' | 'header' | 'pace'
    >,
    private readonly state: LiveState<RetentionState>
  ) {}

  get progress(): RetentionProgress {
    return this.state.current
  }

  /** True when all members know every step. */
  get isSupported(): boolean {
    return this.store.featureVersion >= DELETION_FEATURE_VERSION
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
    const { streamsEnded } = this.store
    const caller = {
      get cancelled() {
        return streamsEnded.aborted
      }
    }
    return this.state.read(state => prepareDeletion(state, before, this.store.pace(caller)))
  }

  /** Deletes events on all members, for good. False: they have changed since `prepareDeletion`, and nothing was deleted. */
  async delete(deletion: Deletion): Promise<boolean> {
    return (await this.#propose(RetentionEntry.delete, encodeDeletion(deletion))) === true
  }

  /** True: reads and conditions treat deleted events as if they had never existed, and deletions leave no tombstones. */
  async ignoreDeleted(ignores: boolean): Promise<void> {
    await this.#propose(RetentionEntry.ignoreDeleted, Buffer.of(Number(ignores)))
  }

  async #propose(kind: number, body: Buffer, version = DELETION_FEATURE_VERSION): Promise<unknown> {
    const { featureVersion, options } = this.store
    if (featureVersion < version)
      throw new Error(
        'Old events are kept, because not all members have confirmed that their version has retention: update and start all of them'
      )
    // `store.propose` refuses when the disk is nearly full, which is when these entries are needed most.
    return options.sequencer.propose(options.group, encodeEntry(this.store.header(kind), body))
  }
}

/** Records how old the events are, which of them may be offloaded, and which are deleted (ADR 29). */
export const retentionFeature = defineFeature({
  name: NAME,
  entryKinds: RetentionEntry,
  keyKinds: RetentionKey,
  featureVersion: DELETION_FEATURE_VERSION,
  // Release 0.2.0 could not open a state with stubs, or without its first files.
  manifestFormat: 3,
  open: (context, saved: SavedRetention | undefined, needs: RetentionStateNeeds) =>
    new RetentionState(context, saved, needs),
  serve: (store, state) => new RetentionCalls(store, state),
  firstToken: saved => saved?.deletedBefore ?? 0,
  recoverDeleted: deletedWithoutTrace
})

/** Returns the token before which the events of a checkpoint or a manifest are deleted. For tools that have no event store. */
export function firstTokenOf(saved: SavedFeatures | undefined): number {
  return (saved?.[NAME] as SavedRetention | undefined)?.deletedBefore ?? 0
}
