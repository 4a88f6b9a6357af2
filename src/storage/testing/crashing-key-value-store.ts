import type { KeyRange, KeyValueBatch, KeyValueStore } from '../key-value-store.js'
import { MemoryKeyValueStore } from '../memory-key-value-store.js'
import type { SeededRandom } from './seeded-random.js'

type Change = readonly [key: Buffer, value: Buffer | undefined]

/** An in-memory store that simulates crashes. A crash may lose batches that were written after the last fsync. */
export class CrashingKeyValueStore implements KeyValueStore {
  readonly info = { engine: 'in-memory with simulated crashes', persistent: true }
  #current = new MemoryKeyValueStore()
  #history: Change[][] = []
  #synced = 0
  #crashes = 0

  /** Returns a handle for one run of a simulated process. If a timer of that process fires after a crash, its writes are lost. */
  attach(): KeyValueStore {
    const crashes = this.#crashes
    return {
      info: this.info,
      open: () => this.open(),
      close: () => this.close(),
      get: key => this.get(key),
      getMany: keys => this.getMany(keys),
      iterate: range => this.iterate(range),
      approximateSize: range => this.approximateSize(range),
      compact: range => this.compact(range),
      batch: () => this.batch(() => crashes === this.#crashes)
    }
  }

  async open(): Promise<void> {
    this.#current = new MemoryKeyValueStore()
    await this.#current.open()
    await write(this.#current, this.#history.flat())
  }

  async close(): Promise<void> {
    this.#synced = this.#history.length
  }

  /** Every value on the simulated disk, including overwritten and deleted ones that have not been compacted away. */
  get storedValues(): Buffer[] {
    return this.#history.flatMap(changes =>
      changes.flatMap(([, value]) => (value === undefined ? [] : [value]))
    )
  }

  /** Returns a closed store that contains everything written to this one. */
  copy(): CrashingKeyValueStore {
    const copy = new CrashingKeyValueStore()
    copy.#history = [...this.#history]
    copy.#synced = this.#history.length
    return copy
  }

  /** Simulates a crash that loses a random suffix of the batches that were not fsynced. Call `open` afterwards. */
  crash(random: SeededRandom): void {
    this.#crashes++
    const survivors = this.#synced + random.below(this.#history.length - this.#synced + 1)
    this.#history = this.#history.slice(0, survivors)
    this.#synced = survivors
  }

  get(key: Buffer): Promise<Buffer | undefined> {
    return this.#current.get(key)
  }

  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    return this.#current.getMany(keys)
  }

  batch(isAlive = () => true): KeyValueBatch {
    const changes: Change[] = []
    return {
      put: (key, value) => void changes.push([Buffer.from(key), Buffer.from(value)]),
      delete: key => void changes.push([Buffer.from(key), undefined]),
      get length() {
        return changes.length
      },
      write: async ({ sync }) => {
        if (!isAlive()) return
        await write(this.#current, changes)
        this.#history.push(changes)
        if (sync) this.#synced = this.#history.length
      },
      discard: () => {}
    }
  }

  iterate(range: KeyRange): AsyncIterable<readonly [key: Buffer, value: Buffer]> {
    return this.#current.iterate(range)
  }

  approximateSize(range: KeyRange): Promise<number> {
    return this.#current.approximateSize(range)
  }

  /** Like an LSM tree: flushes all batches, and drops the overwritten and deleted values of the range. */
  async compact({ gte, lt }: KeyRange): Promise<void> {
    const changes = this.#history.flat()
    const newest = new Map(changes.map(change => [change[0].toString('latin1'), change]))
    const isDropped = (change: Change) => {
      const [key] = change
      return key.compare(gte) >= 0 && key.compare(lt) < 0 && newest.get(key.toString('latin1')) !== change
    }
    this.#history = [changes.filter(change => !isDropped(change))]
    this.#synced = 1
  }
}

async function write(store: MemoryKeyValueStore, changes: readonly Change[]): Promise<void> {
  const batch = store.batch()
  for (const [key, value] of changes) {
    if (value === undefined) batch.delete(key)
    else batch.put(key, value)
  }
  await batch.write({ sync: true })
}
