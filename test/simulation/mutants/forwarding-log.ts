import type {
  GroupAppend,
  HardState,
  LogCheckpoint,
  LogEntry,
  LogStorage,
  LogStorageStats,
  RecoveredGroup
} from '../../../src/storage/index.js'

/** Delegates every call to another log. Each mutant overrides the methods that it breaks. */
export class ForwardingLog implements LogStorage {
  constructor(protected readonly inner: LogStorage) {}

  get identity(): number {
    return this.inner.identity ?? 0
  }

  get stats(): LogStorageStats {
    return this.inner.stats
  }

  open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]> {
    return this.inner.open(checkpoints)
  }

  append(batch: readonly GroupAppend[]): Promise<void> {
    return this.inner.append(batch)
  }

  refusal(): ReturnType<NonNullable<LogStorage['refusal']>> {
    return this.inner.refusal?.()
  }

  entries(group: number, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[]> {
    return this.inner.entries(group, from, to, bytesMax)
  }

  term(group: number, index: number): number | undefined {
    return this.inner.term(group, index)
  }

  firstIndex(group: number): number {
    return this.inner.firstIndex(group)
  }

  lastIndex(group: number): number {
    return this.inner.lastIndex(group)
  }

  liveBytes(group: number): number {
    return this.inner.liveBytes(group)
  }

  hardState(group: number): HardState | undefined {
    return this.inner.hardState(group)
  }

  dropPrefix(group: number, checkpoint: LogCheckpoint): void {
    this.inner.dropPrefix(group, checkpoint)
  }

  recreateGroup(group: number): Promise<void> {
    return this.inner.recreateGroup(group)
  }

  removeGroup(group: number): void {
    this.inner.removeGroup(group)
  }

  close(): Promise<void> {
    return this.inner.close()
  }
}
