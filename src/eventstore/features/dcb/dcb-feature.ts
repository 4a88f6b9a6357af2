import type { Feature } from '../../core/feature.js'
import { SearchTurns } from '../../core/read/pace.js'
import { ConditionalAppends } from './conditional-appends.js'
import { DcbEntry } from './dcb-entries.js'
import { DcbReads } from './dcb-reads.js'
import { DcbState } from './dcb-state.js'
import { removeTables } from './index/table-files.js'
import { TagCalls } from './tag-calls.js'
import { type SavedTagChanges, TagKey } from './tag-changes.js'

export interface DcbCalls {
  readonly appends: ConditionalAppends
  readonly reads: DcbReads
  readonly tags: TagCalls
  readonly turns: SearchTurns
}

/**
 * Events with tags, and appends on a condition (dynamic consistency boundary). It needs no version of the rules of its own: `_admin` creates
 * a DCB context only when all nodes know this part.
 */
export const dcbFeature: Feature<DcbState, DcbCalls, SavedTagChanges | undefined> = {
  entryKinds: DcbEntry,
  keyKinds: TagKey,
  async open(context, saved) {
    const state = new DcbState(context, saved)
    if (context.options.dcb === true) await state.indexes.open()
    return state
  },
  serve(store) {
    const turns = new SearchTurns(store)
    return {
      appends: new ConditionalAppends(store, turns),
      reads: new DcbReads(store, turns),
      tags: new TagCalls(store),
      turns
    }
  },
  removeFiles: removeTables
}
