import type { CommittedEntry } from '../../../consensus/index.js'
import type { ContextState } from '../../context-state.js'
import { type EntryHeader, entryBody } from '../../entry.js'
import type { SavedParts } from '../all-parts.js'
import type { PartState } from '../part.js'

export const RetentionEntry = {
  /** Body: `u64 token`. */
  expireBefore: 20,
  /** Body: `u64 token`. */
  deleteBefore: 21,
  /** No body. Seals the active segment on every replica, unless it is empty. */
  seal: 22
} as const

/** Both tokens only rise. */
export interface SavedRetention {
  /** A member may have dropped events before this token, and no later ones. */
  readonly expiredBefore: number
  /** Events before this token are deleted on all members. */
  readonly deletedBefore: number
}

const UNUSED: SavedRetention = { expiredBefore: 0, deletedBefore: 0 }

/** The first token of a checkpoint or a manifest. */
export function firstTokenOf(saved: SavedParts | undefined): number {
  return ((saved?.retention as SavedRetention | undefined) ?? UNUSED).deletedBefore
}

/** How far events are old. A deletion takes effect at its entry, so that conditions see the same events on every member. */
export class RetentionState implements PartState<SavedRetention | undefined> {
  constructor(
    private readonly context: ContextState,
    private saved: SavedRetention | undefined
  ) {}

  get expiredBefore(): number {
    return (this.saved ?? UNUSED).expiredBefore
  }

  prepare(): undefined {
    return undefined
  }

  apply({ kind }: EntryHeader, entry: CommittedEntry): number | undefined {
    if (kind === RetentionEntry.seal) {
      const { activeSegment, nextToken } = this.context.segments
      if (nextToken > activeSegment) this.context.sealSegment()
      return nextToken
    }
    const token = Number(entryBody(entry.data).readBigUInt64BE(0))
    const saved = this.saved ?? UNUSED
    if (kind === RetentionEntry.expireBefore) {
      this.saved = { ...saved, expiredBefore: Math.max(saved.expiredBefore, token) }
    } else if (token > saved.deletedBefore) {
      this.saved = { ...saved, deletedBefore: token }
      this.context.segments.old.deleteBefore(token)
      this.context.parts.dcb.indexes.forgetDeleted()
    }
    return undefined
  }

  save(): SavedRetention | undefined {
    return this.saved
  }
}
