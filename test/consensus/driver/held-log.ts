import {
  type GroupAppend,
  type LogCheckpoint,
  type LogStorage,
  MemoryLogStorage
} from '../../../src/storage/index.js'

interface HeldWrite {
  readonly write: () => void
  readonly fail: (error: unknown) => void
}

/** An in-memory log whose writes complete when the test releases them. */
export class HeldLog extends MemoryLogStorage implements LogStorage {
  readonly appends: (readonly GroupAppend[])[] = []
  readonly reads: { readonly group: number; readonly from: number; readonly count: number }[] = []
  readonly removed: number[] = []
  /** All operations that have reached the disk, in order. */
  readonly #history: ((log: HeldLog) => void)[] = []
  #held: HeldWrite[] = []
  #holds = false
  #readsHeld: (() => void)[] | undefined
  closed = false
  underWay = 0
  underWayMost = 0

  get held(): number {
    return this.#held.length
  }

  hold(): void {
    this.#holds = true
  }

  /** Completes the held writes. Later writes are still held. */
  releaseWrites(): void {
    for (const { write } of this.#held.splice(0)) write()
  }

  release(): void {
    this.#holds = false
    this.releaseWrites()
  }

  refuse(error: unknown): void {
    for (const { fail } of this.#held.splice(0)) fail(error)
  }

  holdReads(): void {
    this.#readsHeld = []
  }

  releaseReads(): void {
    const held = this.#readsHeld ?? []
    this.#readsHeld = undefined
    for (const go of held) go()
  }

  /** Opens the log and, like the journal, keeps all entries above the checkpoint. */
  override async open(checkpoints: ReadonlyMap<number, LogCheckpoint>) {
    for (const [group, checkpoint] of checkpoints) super.dropPrefix(group, checkpoint)
    return super.open(new Map())
  }

  override async append(batch: readonly GroupAppend[]): Promise<void> {
    this.appends.push(batch)
    this.underWay++
    this.underWayMost = Math.max(this.underWayMost, this.underWay)
    try {
      if (this.#holds) await new Promise<void>((write, fail) => this.#held.push({ write, fail }))
      await this.#write(batch)
    } finally {
      this.underWay--
    }
  }

  override async entries(group: number, from: number, to: number, bytesMax: number) {
    if (this.#readsHeld !== undefined) await new Promise<void>(go => this.#readsHeld!.push(go))
    const found = await super.entries(group, from, to, bytesMax)
    this.reads.push({ group, from, count: found.length })
    return found
  }

  override removeGroup(group: number): void {
    this.removed.push(group)
    this.#history.push(log => log.removeGroup(group))
    super.removeGroup(group)
  }

  override recreateGroup(group: number): Promise<void> {
    this.#history.push(log => void log.recreateGroup(group))
    return super.recreateGroup(group)
  }

  override close(): Promise<void> {
    this.closed = true
    return super.close()
  }

  /** Returns the same log as a restarted process would see it. */
  reopened(): HeldLog {
    const next = new HeldLog()
    next.adopt(this)
    return next
  }

  adopt(other: HeldLog): void {
    for (const step of other.#history) step(this)
  }

  override dropPrefix(group: number, checkpoint: LogCheckpoint): void {
    this.#history.push(log => log.dropPrefix(group, checkpoint))
    super.dropPrefix(group, checkpoint)
  }

  #write(batch: readonly GroupAppend[]): Promise<void> {
    this.#history.push(log => void log.#write(batch))
    return super.append(batch)
  }
}
