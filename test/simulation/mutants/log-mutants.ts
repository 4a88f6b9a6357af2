import type {
  GroupAppend,
  HardState,
  LogCheckpoint,
  LogEntry,
  RecoveredGroup
} from '../../../src/storage/index.js'
import { ForwardingLog } from './forwarding-log.js'

/** Gives every disk the same identity, so that a wiped disk is indistinguishable from the one it replaces. */
export class SameIdentityLog extends ForwardingLog {
  override get identity(): number {
    return 1
  }
}

/** Acknowledges a batch as soon as it is submitted, before it is durable. */
export class EagerLog extends ForwardingLog {
  override append(batch: readonly GroupAppend[]): Promise<void> {
    this.inner.append(batch).catch(() => {})
    return Promise.resolve()
  }
}

/** Skips batches that have no entries, such as those that record a vote or a term. */
export class ForgetfulLog extends ForwardingLog {
  override append(batch: readonly GroupAppend[]): Promise<void> {
    const written = batch.filter(({ entries }) => entries.length > 0)
    return written.length === 0 ? Promise.resolve() : this.inner.append(written)
  }
}

/** Forgets its vote on restart. */
export class VotelessLog extends ForwardingLog {
  override hardState(group: number): HardState | undefined {
    const stored = this.inner.hardState(group)
    return stored === undefined ? undefined : { ...stored, vote: 0 }
  }
}

/** Loses its last uncommitted entry on restart, and reuses the index. */
export class ShortLog extends ForwardingLog {
  readonly #ends = new Map<number, number>()

  override async open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]> {
    const recovered = await this.inner.open(checkpoints)
    for (const { group, lastIndex, firstIndex, hardState } of recovered) {
      const oldest = Math.max(firstIndex, hardState.commit + 1)
      if (lastIndex >= oldest) this.#ends.set(group, lastIndex - 1)
    }
    return recovered
  }

  override append(batch: readonly GroupAppend[]): Promise<void> {
    for (const { group, entries } of batch) if (entries.length > 0) this.#ends.delete(group)
    return this.inner.append(batch)
  }

  override lastIndex(group: number): number {
    return this.#ends.get(group) ?? this.inner.lastIndex(group)
  }

  override term(group: number, index: number): number | undefined {
    return index > this.lastIndex(group) ? undefined : this.inner.term(group, index)
  }

  override entries(group: number, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[]> {
    return this.inner.entries(group, from, Math.min(to, this.lastIndex(group)), bytesMax)
  }
}

/** Writes entries with the hard state of the previous batch. */
export class LaggingLog extends ForwardingLog {
  readonly #before = new Map<number, HardState>()

  override append(batch: readonly GroupAppend[]): Promise<void> {
    return this.inner.append(
      batch.map(write => {
        const hardState =
          write.entries.length > 0 ? (this.#before.get(write.group) ?? write.hardState) : write.hardState
        this.#before.set(write.group, write.hardState)
        return { ...write, hardState }
      })
    )
  }
}
