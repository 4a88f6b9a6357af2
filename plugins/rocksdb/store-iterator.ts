import type { EngineIterator, Entry } from './engine.js'

/** Many loops need only a few entries, so the first page is small. */
const FIRST_PAGE_ENTRIES = 16
const PAGE_ENTRIES_MAX = 512

const END: IteratorResult<Entry> = { done: true, value: undefined }

/** The subset of `EngineSession` that an iterator uses. */
export interface IteratorOwner {
  /** Throws if the session has been closed. */
  assertUsable(): void
  readPage(iterator: EngineIterator, entriesMax: number): Promise<readonly Entry[]>
  closeIterator(iteration: StoreIterator, iterator: EngineIterator): Promise<void>
}

/** Reads an engine iterator page by page. Closes it when it is exhausted, when it fails, and when the loop exits early. */
export class StoreIterator implements AsyncIterableIterator<Entry> {
  #page: readonly Entry[] = []
  #position = 0
  #pageEntries = FIRST_PAGE_ENTRIES
  #closed: Promise<void> | undefined

  constructor(
    private readonly owner: IteratorOwner,
    private readonly iterator: EngineIterator
  ) {}

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<Entry>> {
    this.owner.assertUsable()
    if (this.#position === this.#page.length && !(await this.#readNextPage())) return this.return()
    return { done: false, value: this.#page[this.#position++]! }
  }

  async return(): Promise<IteratorResult<Entry>> {
    await this.close()
    return END
  }

  close(): Promise<void> {
    if (this.#closed === undefined) {
      this.#page = []
      this.#position = 0
      this.#closed = this.owner.closeIterator(this, this.iterator)
    }
    return this.#closed
  }

  async #readNextPage(): Promise<boolean> {
    if (this.#closed !== undefined) return false
    try {
      this.#page = await this.owner.readPage(this.iterator, this.#pageEntries)
    } catch (error) {
      await this.close()
      throw error
    }
    this.#pageEntries = PAGE_ENTRIES_MAX
    this.#position = 0
    return this.#page.length > 0
  }
}
