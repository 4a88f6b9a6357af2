import type { ContextStore } from '../../context-store.js'
import { encodeEntry } from '../../entry.js'
import type { Part } from '../part.js'
import { RetentionEntry, RetentionState, type SavedRetention } from './retention-state.js'

/** From this version of the rules on, every member can open a store with stubs, or without its first files. */
const RETENTION_RULES = 3
/** From this feature version on, every member knows the entry `seal`. */
const SEAL_RULES = 4

/** The steps of retention that go through the log. `src/cluster/retention` decides when to take them. */
export class RetentionCalls {
  constructor(private readonly store: ContextStore) {}

  /** Allows primaries to drop the segments before this token that the secondaries have. */
  expireBefore(token: number): Promise<void> {
    return this.#propose(RetentionEntry.expireBefore, token)
  }

  /** Deletes the events before this token on all members, for good. A segment of this node must begin at the token. */
  deleteBefore(token: number): Promise<void> {
    return this.#propose(RetentionEntry.deleteBefore, token)
  }

  /** Seals the active segment on every replica, unless it is empty. Resolves with a token at which a segment begins on all of them. */
  async sealSegment(): Promise<number> {
    const { state, options } = this.store
    if (state.rules < SEAL_RULES)
      throw new Error(
        'Not all members have confirmed that they run this version: upgrade and start all of them'
      )
    return (await options.sequencer.propose(
      options.group,
      encodeEntry(this.store.header(RetentionEntry.seal))
    )) as number
  }

  async #propose(kind: number, token: number): Promise<void> {
    const { state, options } = this.store
    if (state.rules < RETENTION_RULES)
      throw new Error(
        'Old events are kept, because not all members have confirmed that their version has retention: update and start all of them'
      )
    const body = Buffer.allocUnsafe(8)
    body.writeBigUInt64BE(BigInt(token))
    // `store.propose` refuses when the disk is nearly full, which is when these entries are needed most.
    await options.sequencer.propose(options.group, encodeEntry(this.store.header(kind), body))
  }
}

export const retentionPart: Part<RetentionState, RetentionCalls, SavedRetention | undefined> = {
  entryKinds: RetentionEntry,
  rulesMax: SEAL_RULES,
  open: (context, saved) => new RetentionState(context, saved),
  serve: store => new RetentionCalls(store)
}
