import { firstTokenOfCheckpoint } from '../../../../src/eventstore/index.js'
import { readProduct } from '../../../../src/kernel/index.js'
import type { FileSystem } from '../../../../src/storage/index.js'
import { sha256Of } from '../files.js'
import { type BackupGap, describeGaps } from '../gaps.js'
import { headerOf } from '../header.js'
import {
  type BackupFile,
  bytesOf,
  CONTEXTS_DIRECTORY,
  type ContextManifest,
  contextFiles,
  FORMAT_VERSION,
  type Manifest
} from '../manifest.js'
import {
  type BackupDraft,
  type BackupRepository,
  type DraftOptions,
  skipUnreadable
} from '../repository/backup-repository.js'
import { openBackup } from '../verify.js'
import { listSiblings } from './earlier-backups.js'
import { FileWriter, SourceError } from './file-writer.js'
import { type EarlierContext, KeyWriter } from './key-writer.js'
import { type NodeStateOptions, type PinnedNodeState, pinNodeState } from './node-state.js'

export interface BackupWriterOptions extends DraftOptions, NodeStateOptions {
  readonly repository: BackupRepository
  /** The node's own disk. */
  readonly fs: FileSystem
  readonly node: string
  /** Whether to ignore contexts that the node does not store, instead of recording them as gaps. */
  readonly storedOnly: boolean
  /** The directory of the node's last backup. After a rollback, another one may have higher log positions. */
  readonly previous: string | undefined
  readonly progress: { writtenBytes: number; reusedBytes: number }
  readonly signal: AbortSignal
}

/** Pins the state of a node, and writes it to a draft. */
export class BackupWriter {
  /** The size of the files that are done. */
  #bytes = 0

  constructor(
    private readonly options: BackupWriterOptions,
    private readonly draft: BackupDraft
  ) {}

  /** Commits the draft, and returns its manifest. Throws AXONIQ-7000 if the node is not in a cluster. */
  async write(): Promise<Manifest> {
    const { options, draft } = this
    const earlier = await this.#findEarlier()
    const keys = new KeyWriter(draft, earlier, options.pause)
    await keys.shareEarlier()
    const state = await pinNodeState(options, options.signal, keys.findEarlier)
    try {
      if (state.owner !== options.owner) throw new Error('The node has become part of another cluster')
      const mark = sha256Of(`${options.directory} ${options.takenAtMs}`).slice(0, 16)
      const manifest = await draft.commit(await this.#writeContexts(state, keys, earlier, mark))
      state.pinned.keys.confirm(mark)
      this.#report(bytesOf(manifest.contexts.flatMap(contextFiles)))
      return manifest
    } finally {
      await state.pinned.close()
    }
  }

  /** Finds the newest copy of each context, by group. The newest backup alone is not enough, because it may lack a context. */
  async #findEarlier(): Promise<Map<number, EarlierContext>> {
    const { repository, directory, owner, previous, eventStore } = this.options
    const wanted = new Set(eventStore.stores().map(({ options }) => options.group))
    const found = new Map<number, EarlierContext>()
    const { own } = await listSiblings(repository, directory, owner)
    const isPrevious = (other: { directory: string }) => Number(other.directory === previous)
    for (const { directory, header } of own.toSorted((a, b) => isPrevious(b) - isPrevious(a))) {
      if (!this.draft.canShare(header)) continue
      // A header without contexts may have had no room for them.
      if (
        header.contexts.length > 0 ? !header.contexts.some(({ group }) => wanted.has(group)) : found.size > 0
      )
        continue
      const backup = await openBackup(repository, directory).catch(skipUnreadable)
      // The header may be authentic, while the only readable copy of the manifest is an unsealed forgery.
      if (backup === undefined || !this.draft.canShare(headerOf(backup.manifest))) continue
      this.draft.addEarlier?.(backup)
      for (const context of backup.manifest.contexts)
        if (wanted.delete(context.group)) found.set(context.group, { backup, context })
    }
    return found
  }

  async #writeContexts(
    state: PinnedNodeState,
    keyWriter: KeyWriter,
    earlier: ReadonlyMap<number, EarlierContext>,
    mark: string
  ): Promise<Manifest> {
    const { draft } = this
    const directories = new Map(
      Array.from(state.contexts, ([group, { directory }]) => [group, `${CONTEXTS_DIRECTORY}/${directory}`])
    )
    // Write the state store keys first, because the store cannot reclaim space while they are pinned.
    const keys = await keyWriter.write(state.pinned.keys, directories)
    this.#report(bytesOf([...keys.values()].flat()))
    const onFile = ({ bytes }: BackupFile) => this.#report(this.#bytes + bytes)
    const contexts: ContextManifest[] = []
    const gaps = new Map(state.gaps.map(gap => [gap.context, gap]))
    for (const pinned of state.pinned.contexts) {
      const { group, position, checkpoint } = pinned
      const { name, readers } = state.contexts.get(group)!
      const target = { draft, directory: directories.get(group)!, earlier: earlier.get(group), onFile }
      try {
        const files = await new FileWriter({ ...this.options, ...target }).write(pinned)
        contexts.push({ name, group, position, checkpoint, readers, mark, keys: keys.get(group)!, ...files })
      } catch (error) {
        if (!(error instanceof SourceError)) throw error
        gaps.set(name, { context: name, cause: 'unreadable', detail: error.message })
      }
    }
    return this.#buildManifest(state, contexts, [...gaps.values()])
  }

  #report(bytes: number): void {
    const { progress } = this.options
    this.#bytes = bytes
    progress.reusedBytes = Math.max(0, bytes - progress.writtenBytes)
  }

  #buildManifest(
    { owner, admin }: PinnedNodeState,
    contexts: readonly ContextManifest[],
    allGaps: readonly BackupGap[]
  ): Manifest {
    const { node, takenAtMs, storedOnly } = this.options
    const excluded = allGaps.filter(({ cause }) => storedOnly && cause === 'notStored')
    const gaps = allGaps.filter(gap => !excluded.includes(gap))
    const warnings = describeGaps(gaps)
    if (excluded.length > 0)
      warnings.push(
        `The node does not store ${excluded.map(({ context }) => context).join(', ')}: back up these contexts on another node.`
      )
    for (const { name, checkpoint } of contexts)
      if (firstTokenOfCheckpoint(checkpoint) > 0)
        warnings.push(
          `${name} starts at token ${firstTokenOfCheckpoint(checkpoint)}: retention has deleted the earlier events.`
        )
    const { version } = readProduct()
    return { format: FORMAT_VERSION, version, node, owner, takenAtMs, gaps, warnings, admin, contexts }
  }
}
