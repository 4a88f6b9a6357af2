import { silentLogger } from '../../../src/kernel/index.js'
import {
  type FileSystem,
  Journal,
  type JournalOptions,
  type LogStorage,
  StorageFullError
} from '../../../src/storage/index.js'
import {
  CrashingKeyValueStore,
  FaultyFileSystem,
  type Operation,
  type SeededRandom
} from '../../../src/storage/testing.js'
import type { DurableLog } from '../invariants/durable-log.js'
import { delayed } from './delayed-file-system.js'
import { logOf } from './log-device.js'
import type { ProcessDisk } from './process-disk.js'
import { RecentWrites } from './recent-writes.js'
import { LogShadow } from './shadowed-log.js'
import type { SimulatedProcess } from './simulated-process.js'
import { StateDevice } from './state-device.js'

const JOURNAL_FILE_BYTES = 64 * 1024
const SECTOR_BYTES = 512
const QUICK_SYNC_LIMIT_MS = 2
/** Number of records between forced erasures. They make the journal carry entries forward, which runs are too short to cause otherwise. */
const ERASURE_EVERY = 100
const CORRUPTION_ATTEMPTS = 20
const CORRUPTIBLE_FILES = /\.(journal|events)$/

type QuickSync = NonNullable<JournalOptions['quickSync']>

/** A disk that tears or loses data that was not fsynced. It holds the real journal and the other files of the process. */
export class JournalDisk implements ProcessDisk {
  readonly states = new StateDevice()
  readonly store = new CrashingKeyValueStore()
  readonly #disk: FaultyFileSystem
  readonly #shadow = new LogShadow()
  readonly #recentWrites = new RecentWrites()
  #records = 0
  #process!: SimulatedProcess
  hasFailed = false

  constructor(
    seed: number,
    private readonly identity: number,
    private readonly hasRegisters: boolean
  ) {
    this.#disk = new FaultyFileSystem({ seed })
  }

  set process(process: SimulatedProcess) {
    this.#process = process
    this.states.process = process
  }

  /** Returns the file system for the current incarnation of the process. */
  attachFiles(): FileSystem {
    const { world } = this.#process
    const files = delayed(this.#disk.attach(), this.#process)
    return world.hooks.fileSystem?.(files) ?? files
  }

  attachLog(): LogStorage {
    const { world, id } = this.#process
    const journal = new Journal({
      fs: this.#recentWrites.watch(this.attachFiles()),
      directory: 'log',
      log: silentLogger,
      fileBytes: JOURNAL_FILE_BYTES,
      batchBytesMax: 4 * 1024 * 1024,
      queueBytesMax: 64 * 1024 * 1024,
      reserveBytes: 4096,
      tailBytesMax: 16 * 1024,
      fillBytes: 8 * 1024,
      newIdentity: () => this.identity,
      ...(world.config.faults.quickSync ? { quickSync: this.#quickSync() } : {}),
      onFatal: this.#process.onFatal()
    })
    return this.#shadow.attach({
      inner: journal,
      guard: check => world.guard(check),
      isCorrupted: this.#process.isSuspect,
      stored: ({ group, entries, hardState }) => {
        const above = entries.length === 0 ? 0 : this.#shadow.confEntriesAbove(group, hardState.commit)
        world.groupOf(group).observer.persisted(id, this.logOf(group), above)
        // The erasure fails if the process crashes or the disk is full.
        if (++this.#records % ERASURE_EVERY === 0)
          journal
            .beginErasure()
            .then(isErased => isErased())
            .catch(() => {})
      }
    })
  }

  logOf(group: number): DurableLog {
    return logOf(this.#shadow.durable, group, this.coveredIndex(group))
  }

  coveredIndex(group: number): number {
    if (!this.hasRegisters) return this.#shadow.durable.firstIndex(group) - 1
    return this.states.get(group)?.position.index ?? 0
  }

  crash(): void {
    this.hasFailed = false
    this.#disk.crash()
    this.store.crash(this.#process.world.diskRandom)
  }

  failNext(operation: 'read' | 'write' | 'sync'): void {
    this.#inject(each => {
      if (each !== operation) return undefined
      this.#disk.injectFault(undefined)
      this.hasFailed = true
      this.#process.world.counts.diskErrors++
      return new Error(`EIO: i/o error, ${operation}`)
    })
  }

  fillUp(duration: number): void {
    const { clock } = this.#process.world
    const until = clock.now + duration
    this.#inject(each =>
      each === 'write' && clock.now < until ? new StorageFullError('the disk is full') : undefined
    )
  }

  corrupt(random: SeededRandom): boolean {
    const paths = this.#disk.paths.filter(path => CORRUPTIBLE_FILES.test(path))
    for (let attempt = 0; attempt < CORRUPTION_ATTEMPTS && paths.length > 0; attempt++) {
      const path = paths[random.below(paths.length)]!
      const content = this.#disk.contentOf(path)
      const end = Math.min(content.length, this.#recentWrites.tornFrom(path)) - SECTOR_BYTES
      const at = random.below(Math.max(1, end))
      if (end <= 0 || content[at] === 0) continue
      if (random.chance(0.5)) this.#disk.flipBit(path, at, random.below(8))
      else this.#disk.misdirect(path, { from: random.below(end), to: at, length: SECTOR_BYTES })
      return true
    }
    return false
  }

  #quickSync(): QuickSync {
    const process = this.#process
    const clock = process.clock!
    return {
      limitMs: QUICK_SYNC_LIMIT_MS,
      now: () => clock.monotonicMs(),
      afterSends: () => {
        if (process.booting !== undefined) return Promise.resolve()
        return new Promise(resolve => void process.later(0, resolve))
      }
    }
  }

  #inject(fault: (operation: Operation) => Error | undefined): void {
    const { host, world } = this.#process
    if (host === undefined) return
    this.#disk.injectFault(operation => (world.isCalm ? undefined : fault(operation)))
  }
}
