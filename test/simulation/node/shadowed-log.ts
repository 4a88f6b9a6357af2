import { EMPTY_HARD_STATE, type HardState } from '../../../src/consensus/core/types.js'
import {
  type GroupAppend,
  type LogCheckpoint,
  type LogEntry,
  type LogStorage,
  type LogStorageStats,
  MemoryLogStorage,
  type RecoveredGroup
} from '../../../src/storage/index.js'
import { demand } from '../world/violation.js'

const ALL_BYTES = Number.MAX_SAFE_INTEGER

export interface ShadowedLogOptions {
  /** The log under test. When it is opened, it must have everything that it acknowledged before. */
  readonly inner: LogStorage
  readonly stored: (write: GroupAppend) => void
  /** Whether the stored data was corrupted on purpose, so that the log may report corrupt groups. */
  readonly isCorrupted: boolean
  readonly guard: (check: () => void) => void
}

/**
 * A shadow copy of everything that a log has acknowledged. The observer treats it as the disk, and every recovery is checked against it.
 */
export class LogShadow {
  #durable = new MemoryLogStorage()
  readonly #confIndexes = new Map<number, number[]>()

  get durable(): MemoryLogStorage {
    return this.#durable
  }

  attach(options: ShadowedLogOptions): LogStorage {
    return new ShadowedLog(this, options)
  }

  confEntriesAbove(group: number, index: number): number {
    return (this.#confIndexes.get(group) ?? []).filter(each => each > index).length
  }

  async confirm(batch: readonly GroupAppend[]): Promise<void> {
    for (const { group, entries } of batch) this.#noteConfChanges(group, entries)
    await this.#durable.append(batch)
  }

  /** Checks that no acknowledged data is missing, unless a batch from a later term has replaced it. */
  async compare(log: LogStorage, { group, hardState, firstIndex }: RecoveredGroup): Promise<void> {
    const before = this.#durable.hardState(group) ?? EMPTY_HARD_STATE
    const message = () =>
      `group ${group} recovered ${describe(hardState)}, but had acknowledged ${describe(before)}`
    const confirmed = this.#durable.lastIndex(group)
    demand(hardState.term >= before.term, 'recovery', message)
    if (hardState.term > before.term) return
    demand(before.vote === 0 || hardState.vote === before.vote, 'recovery', message)
    demand(hardState.commit >= before.commit, 'recovery', message)
    // Starts at the checkpoint, because a snapshot from a peer replaces a log that differs at that index.
    for (let index = Math.max(firstIndex - 1, this.#durable.firstIndex(group)); index <= confirmed; index++) {
      const [term, expected] = [log.term(group, index), this.#durable.term(group, index)!]
      // An unacknowledged batch from a later term has replaced this entry and all that follow.
      if (term !== undefined && term > expected) return
      demand(
        term === expected,
        'recovery',
        () => `group ${group} recovered term ${term} at index ${index}, expected ${expected}`
      )
    }
  }

  /** Replaces the shadow copy with the recovered log. */
  async adopt(log: LogStorage, groups: readonly RecoveredGroup[]): Promise<void> {
    const before = this.#durable
    this.#durable = new MemoryLogStorage()
    for (const { group, hardState, firstIndex, lastIndex, corruption } of groups) {
      if (corruption !== undefined) {
        await this.#keep(before, group)
        continue
      }
      const term = log.term(group, firstIndex - 1) ?? 0
      this.#durable.dropPrefix(group, { index: firstIndex - 1, term })
      const entries = firstIndex > lastIndex ? [] : await log.entries(group, firstIndex, lastIndex, ALL_BYTES)
      this.#confIndexes.delete(group)
      await this.confirm([{ group, entries, hardState }])
    }
  }

  /** Retains what a corrupt group had acknowledged. `Losses` accounts for the fact that the node has lost it. */
  async #keep(before: MemoryLogStorage, group: number): Promise<void> {
    const [first, last] = [before.firstIndex(group), before.lastIndex(group)]
    this.#durable.dropPrefix(group, { index: first - 1, term: before.term(group, first - 1) ?? 0 })
    const entries = await before.entries(group, first, last, ALL_BYTES)
    await this.confirm([{ group, entries, hardState: before.hardState(group) ?? EMPTY_HARD_STATE }])
  }

  #noteConfChanges(group: number, entries: readonly LogEntry[]): void {
    const first = entries[0]?.index ?? Number.POSITIVE_INFINITY
    const known = (this.#confIndexes.get(group) ?? []).filter(index => index < first)
    for (const { index, kind } of entries) if (kind !== 0) known.push(index)
    this.#confIndexes.set(group, known)
  }
}

class ShadowedLog implements LogStorage {
  constructor(
    private readonly shadow: LogShadow,
    private readonly options: ShadowedLogOptions
  ) {}

  get identity(): number {
    return this.options.inner.identity ?? 0
  }

  get stats(): LogStorageStats {
    return this.options.inner.stats
  }

  async open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]> {
    const { inner, isCorrupted } = this.options
    const recovered = await inner.open(checkpoints)
    for (const group of recovered) {
      if (group.corruption === undefined) await this.shadow.compare(inner, group)
      else demand(isCorrupted, 'recovery', () => `group ${group.group}: ${group.corruption}`)
    }
    await this.shadow.adopt(inner, recovered)
    return recovered
  }

  async append(batch: readonly GroupAppend[]): Promise<void> {
    await this.options.inner.append(batch)
    await this.shadow.confirm(batch)
    for (const write of batch) this.options.guard(() => this.options.stored(write))
  }

  refusal(): ReturnType<NonNullable<LogStorage['refusal']>> {
    return this.options.inner.refusal?.()
  }

  entries(...range: Parameters<LogStorage['entries']>): Promise<readonly LogEntry[]> {
    return this.options.inner.entries(...range)
  }

  term(group: number, index: number): number | undefined {
    return this.options.inner.term(group, index)
  }

  firstIndex(group: number): number {
    return this.options.inner.firstIndex(group)
  }

  lastIndex(group: number): number {
    return this.options.inner.lastIndex(group)
  }

  liveBytes(group: number): number {
    return this.options.inner.liveBytes(group)
  }

  hardState(group: number): HardState | undefined {
    return this.options.inner.hardState(group)
  }

  dropPrefix(group: number, checkpoint: LogCheckpoint): void {
    this.options.inner.dropPrefix(group, checkpoint)
    this.shadow.durable.dropPrefix(group, checkpoint)
  }

  recreateGroup(group: number): Promise<void> {
    return this.options.inner.recreateGroup(group)
  }

  removeGroup(group: number): void {
    this.options.inner.removeGroup(group)
  }

  close(): Promise<void> {
    return this.options.inner.close()
  }
}

function describe({ term, vote, commit }: HardState): string {
  return `term ${term}, vote ${vote}, commit ${commit}`
}
