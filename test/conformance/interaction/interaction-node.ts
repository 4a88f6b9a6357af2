import { decodeConfChange } from '../../../src/consensus/core/conf-change.js'
import type { Message } from '../../../src/consensus/core/message.js'
import type { RaftDefaults } from '../../../src/consensus/core/options.js'
import { RaftCore } from '../../../src/consensus/core/raft-core.js'
import type { TraceSink } from '../../../src/consensus/core/trace.js'
import {
  type ConfState,
  type Entry,
  EntryKind,
  type HardState,
  type Index,
  isEmptyHardState,
  type MemberId,
  type SnapshotMeta
} from '../../../src/consensus/core/types.js'
import { MemoryStorage } from './memory-storage.js'

/** One version of the state machine, which simply concatenates the applied entries. */
export interface HistoryItem {
  readonly meta: SnapshotMeta
  readonly data: Buffer
}

export interface NodeSettings {
  readonly options: RaftDefaults
  readonly trace: TraceSink
  readonly start: HistoryItem
}

/** A Raft node with its disk, its state machine, and the pending work of its storage threads. */
export class InteractionNode {
  raw: RaftCore
  readonly storage: MemoryStorage
  appendWork: Message[] = []
  applyWork: Message[] = []
  history: HistoryItem[]
  /** The snapshot to send instead of the latest one. */
  offered: HistoryItem | undefined

  constructor(
    readonly id: MemberId,
    private readonly settings: NodeSettings
  ) {
    this.history = [settings.start]
    this.storage = new MemoryStorage(() => (this.offered ?? this.newest).meta)
    if (settings.start.meta.index > 0) this.storage.install(settings.start.meta)
    this.raw = this.#start(settings.start.meta.index, this.storage.conf)
  }

  get isAsync(): boolean {
    return this.settings.options.asyncStorageWrites
  }

  get newest(): HistoryItem {
    return this.history.at(-1)!
  }

  /** Writes to the node's disk. Returns an error message if the write is rejected. */
  persist(
    hard: HardState,
    entries: readonly Entry[],
    snapshot: SnapshotMeta | undefined
  ): string | undefined {
    if (!isEmptyHardState(hard)) this.storage.hardState = hard
    if (snapshot === undefined) {
      this.storage.append(entries)
      return undefined
    }
    if (entries.length > 0) return "can't apply snapshot and entries at the same time"
    return this.storage.install(snapshot)
  }

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) this.#applyOne(entry)
  }

  /** Discards everything that is not on disk. The state machine may restart from an older state. */
  restart(applied: Index | undefined): void {
    this.appendWork = []
    this.applyWork = []
    const installed = { meta: this.storage.installed, data: Buffer.alloc(0) }
    const states = [installed, ...this.history].filter(({ meta }) => meta.index >= installed.meta.index)
    this.history = states.filter(({ meta }) => applied === undefined || meta.index <= applied)
    const { meta } = this.newest
    this.raw = this.#start(meta.index, meta.conf)
  }

  #start(applied: Index, conf: ConfState): RaftCore {
    const { options, trace } = this.settings
    return new RaftCore({
      ...options,
      id: this.id,
      log: this.storage,
      hardState: this.storage.hardState,
      applied,
      conf,
      confIndexes: this.storage.confIndexesAbove(applied),
      // Use the minimum timeout unless a script sets one, so that the output is deterministic.
      random: () => 0,
      trace
    })
  }

  #applyOne({ index, term, kind, data }: Entry): void {
    const { meta, data: before } = this.newest
    if (kind === EntryKind.normal) {
      this.history.push({ meta: { index, term, conf: meta.conf }, data: Buffer.concat([before, data]) })
      return
    }
    const change = decodeConfChange(data)
    const conf = this.raw.applyConfChange(index, change)
    this.history.push({ meta: { index, term, conf }, data: Buffer.concat([before, change.context]) })
  }
}
