import assert from 'node:assert'
import {
  type GroupAppend,
  type HardState,
  type LogCheckpoint,
  type LogEntry,
  type LogStorage,
  type LogStorageStats,
  NO_HARD_STATE,
  type RecoveredGroup
} from './log-storage.js'

class MemoryGroup {
  hardState: HardState | undefined
  #entries: LogEntry[] = []

  constructor(private checkpoint: LogCheckpoint) {}

  get firstIndex(): number {
    return this.checkpoint.index + 1
  }

  get lastIndex(): number {
    return this.checkpoint.index + this.#entries.length
  }

  get bytes(): number {
    return this.#entries.reduce((sum, { data }) => sum + data.length, 0)
  }

  append(entries: readonly LogEntry[]): void {
    const first = entries[0]?.index ?? this.lastIndex + 1
    // Entries at or below the checkpoint are committed and cannot change.
    this.#entries.length = Math.max(0, first - this.firstIndex)
    for (const entry of entries) if (entry.index >= this.firstIndex) this.#entries.push(entry)
  }

  range(from: number, to: number, bytesMax: number): LogEntry[] {
    const found: LogEntry[] = []
    if (from < this.firstIndex) return found
    let bytes = 0
    for (let index = from; index <= Math.min(to, this.lastIndex); index++) {
      const entry = this.#entries[index - this.firstIndex]!
      bytes += entry.data.length
      if (found.length > 0 && bytes > bytesMax) break
      found.push(entry)
    }
    return found
  }

  term(index: number): number | undefined {
    if (index === this.checkpoint.index) return this.checkpoint.term
    return this.#entries[index - this.firstIndex]?.term
  }

  dropPrefix(checkpoint: LogCheckpoint): void {
    if (checkpoint.index <= this.checkpoint.index) return
    const own = this.term(checkpoint.index) ?? checkpoint.term
    this.#entries = this.#entries.slice(checkpoint.index - this.checkpoint.index)
    this.checkpoint = checkpoint
    // The log conflicts with the checkpoint, so the entries that follow it are invalid too.
    if (own !== checkpoint.term) this.#entries = []
  }
}

/** An in-memory LogStorage, for tests and for nodes without persistent state. */
export class MemoryLogStorage implements LogStorage {
  readonly #groups = new Map<number, MemoryGroup>()
  readonly #removed = new Set<number>()
  #isClosed = false
  #batches = 0
  #writtenBytes = 0

  get stats(): LogStorageStats {
    let liveBytes = 0
    for (const group of this.#groups.values()) liveBytes += group.bytes
    return { liveBytes, batches: this.#batches, syncs: 0, writtenBytes: this.#writtenBytes, queuedBytes: 0 }
  }

  async open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]> {
    for (const [group, checkpoint] of checkpoints) this.#groups.set(group, new MemoryGroup(checkpoint))
    return [...this.#groups].map(([group, { hardState = NO_HARD_STATE, firstIndex, lastIndex }]) => ({
      group,
      hardState,
      firstIndex,
      lastIndex
    }))
  }

  async append(batch: readonly GroupAppend[]): Promise<void> {
    if (this.#isClosed) throw new Error('the log is closed')
    const live = batch.filter(({ group }) => !this.#removed.has(group))
    for (const { group, entries } of live) assertFollows(group, this.lastIndex(group), entries)
    for (const { group: number, entries, hardState } of live) {
      const group = this.#groups.get(number) ?? new MemoryGroup({ index: 0, term: 0 })
      this.#groups.set(number, group)
      group.append(entries)
      group.hardState = hardState
      for (const { data } of entries) this.#writtenBytes += data.length
    }
    this.#batches++
  }

  async entries(group: number, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[]> {
    return this.#groups.get(group)?.range(from, to, bytesMax) ?? []
  }

  term(group: number, index: number): number | undefined {
    return this.#groups.get(group)?.term(index)
  }

  firstIndex(group: number): number {
    return this.#groups.get(group)?.firstIndex ?? 1
  }

  lastIndex(group: number): number {
    return this.#groups.get(group)?.lastIndex ?? 0
  }

  liveBytes(group: number): number {
    return this.#groups.get(group)?.bytes ?? 0
  }

  hardState(group: number): HardState | undefined {
    return this.#groups.get(group)?.hardState
  }

  dropPrefix(group: number, checkpoint: LogCheckpoint): void {
    if (this.#removed.has(group)) return
    const known = this.#groups.get(group)
    if (known === undefined) this.#groups.set(group, new MemoryGroup(checkpoint))
    else known.dropPrefix(checkpoint)
  }

  removeGroup(group: number): void {
    if (this.#groups.delete(group)) this.#removed.add(group)
  }

  async recreateGroup(group: number): Promise<void> {
    this.#removed.delete(group)
  }

  async close(): Promise<void> {
    this.#isClosed = true
  }
}

function assertFollows(group: number, last: number, entries: readonly LogEntry[]): void {
  const first = entries[0]?.index ?? last + 1
  assert(first <= last + 1, `entry ${first} does not follow entry ${last} of replication group ${group}`)
}
