import type { CommittedEntry } from '../../../consensus/index.js'
import type { ContextState } from '../../context-state.js'
import { type EntryHeader, entryBody } from '../../entry.js'
import type { SavedParts } from '../all-parts.js'
import type { PartState } from '../part.js'

/** The body of both is `u64 token`. */
export const RetentionEntry = { expireBefore: 20, deleteBefore: 21 } as const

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

/** The saved value of a context whose events begin with this token. */
export function deletedBefore(token: number): SavedRetention {
  return { expiredBefore: token, deletedBefore: token }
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

  apply({ kind }: EntryHeader, entry: CommittedEntry): void {
    const token = Number(entryBody(entry.data).readBigUInt64BE(0))
    const saved = this.saved ?? UNUSED
    if (kind === RetentionEntry.expireBefore) {
      this.saved = { ...saved, expiredBefore: Math.max(saved.expiredBefore, token) }
    } else if (token > saved.deletedBefore) {
      this.saved = { ...saved, deletedBefore: token }
      this.context.segments.old.deleteBefore(token)
      this.context.parts.dcb.indexes.forgetDeleted()
    }
  }

  save(): SavedRetention | undefined {
    return this.saved
  }
}
