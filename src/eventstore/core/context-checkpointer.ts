import type { GroupPosition } from '../../consensus/index.js'
import { encodeExtent } from '../../storage/index.js'
import type { CheckpointCut, CheckpointParticipant } from './checkpointer.js'
import type { ContextState } from './context-state.js'
import { extentIndexWrites } from './index/stored-index.js'
import { KeyKind, tokenKey } from './state/keys.js'

/** Contributes a context to checkpoints: its changed keys, the indexes of completed extents, and the length of the active segment. */
export class ContextCheckpointer implements CheckpointParticipant {
  #lastIndex: number
  #held = false

  constructor(
    readonly group: number,
    private state: ContextState,
    restored: GroupPosition | undefined
  ) {
    this.#lastIndex = restored?.index ?? 0
  }

  /** Excludes the context from checkpoints while its whole state is being replaced. Calling `replaced` or `release` includes it again. */
  hold(): void {
    this.#held = true
  }

  release(): void {
    this.#held = false
  }

  replaced(state: ContextState, position: GroupPosition): void {
    this.state = state
    this.#lastIndex = position.index
    this.#held = false
  }

  cut(): CheckpointCut | undefined {
    const { sequencer } = this.state.options
    const position = sequencer.applied(this.group)
    const pending = [...this.state.index.pending]
    // After a replacement, the sequencer may still report the position of the old state.
    if (this.#held || position.index < this.#lastIndex) return undefined
    if (position.index === this.#lastIndex && pending.length === 0) return undefined
    // Wait until the bootstrap entries are on disk. After a crash, a checkpoint without a log would look like a lost journal.
    if (this.#lastIndex === 0 && sequencer.isBootstrapPending?.(this.group)) return undefined
    const { state } = this
    const { keySpace, segments, overlay, index, times } = state
    // Only the extent metadata of the active segment goes into the state store. A sealed segment has this metadata in its footer.
    const extents = new Map(segments.activeExtents().map(extent => [extent.firstToken, extent]))
    const payload = state.save()
    const manifest = state.manifest.cut(segments, payload.segments.segment)
    overlay.freeze()
    return {
      position,
      payload,
      sync: async () => {
        await segments.sync(payload.segments)
        await manifest?.prepare()
      },
      *changes() {
        yield* overlay.frozenChanges()
        if (manifest !== undefined) yield manifest.write
        for (const complete of pending) {
          yield* extentIndexWrites(keySpace, complete)
          const metadata = extents.get(complete.extent)
          if (metadata !== undefined)
            yield batch =>
              batch.put(tokenKey(KeyKind.extent, keySpace, metadata.firstToken), encodeExtent(metadata))
        }
      },
      done: () => {
        this.#lastIndex = position.index
        overlay.dropFrozen()
        manifest?.done()
        for (const complete of pending) times.addStored(complete)
        index.markWritten(pending.length)
        state.checkpointed(payload)
      }
    }
  }
}
