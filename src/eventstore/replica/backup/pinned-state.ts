import type { GroupPosition } from '../../../consensus/index.js'
import type { SegmentSummary } from '../../../storage/index.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import type { IndexFile } from '../../core/feature.js'
import type { KeySet } from '../../core/state/change-log.js'
import type { PortableCheckpoint } from '../../core/state-schema.js'
import { type EarlierKeys, PinnedKeys } from './pinned-keys.js'

/** A context as of one checkpoint. Its files may grow, but the bytes within the recorded lengths do not change. */
export interface PinnedContext {
  readonly group: number
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  readonly keySpace: number
  /** The feature version that the group has adopted. */
  readonly featureVersion: number
  /** The sealed segments in token order, followed by the active segment. */
  readonly segments: readonly PinnedSegment[]
  /** The index files that cover only pinned events. They are not pinned themselves, so any of them may vanish. */
  readonly indexFiles: readonly (IndexFile & { readonly path: string })[]
  /** Prevents retention from deleting the files, and returns a function that releases them. Must be called in the same tick as `pin`. */
  readonly hold: () => () => void
}

/** One event file of a pinned context. */
export interface PinnedSegment {
  readonly path: string
  readonly summary: SegmentSummary
  /** Streams the segment from another node, starting at byte `from`. Set only if the local file is a stub. */
  readonly fetch?: (from: number) => AsyncIterable<Buffer>
  /** Returns false while the file is known to be corrupt. */
  readonly isIntact: () => boolean
  /** Verifies the whole file and, if it is corrupt, waits for the repair. */
  readonly verify: () => Promise<'intact' | 'repaired' | 'corrupt'>
}

/** Returns what the previous backup has of a context's keys, if the next one may build on it. */
export type FindEarlierKeys = (context: PinnedContext, set: KeySet) => EarlierKeys | undefined

/** Until a group has this feature version, a node may go back to a release that would neither continue the change log, nor erase it. */
const CHANGE_LOG_FEATURE_VERSION = 8

/** A consistent view of several contexts as of one checkpoint, unaffected by later appends. The caller must close it. */
export class PinnedState {
  readonly keys: PinnedKeys
  readonly #releases: readonly (() => void)[]

  /** Must not run concurrently with a checkpoint. Without `findEarlier`, all keys are dumped, and no later pin can continue from this one. */
  constructor(
    { store, changeLog }: Pick<CoreDeps, 'store' | 'changeLog'>,
    readonly contexts: readonly PinnedContext[],
    findEarlier: FindEarlierKeys | undefined,
    private readonly onClose: () => void
  ) {
    this.keys = new PinnedKeys(
      store,
      changeLog,
      contexts.map(context => ({
        ...context,
        isLogged: findEarlier !== undefined && context.featureVersion >= CHANGE_LOG_FEATURE_VERSION,
        earlier: set => findEarlier?.(context, set)
      }))
    )
    this.#releases = contexts.map(({ hold }) => hold())
  }

  async close(): Promise<void> {
    for (const release of this.#releases) release()
    this.onClose()
    await this.keys.close()
  }
}
