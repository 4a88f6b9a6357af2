/** The 32-bit words that precede each event in a page. `next` is the address of the next event in the same hash bucket. */
const Header = { next: 0, file: 1, position: 2, length: 3, uses: 4 } as const
const HEADER_WORDS = 5
/** An address consists of a page number, which is never 0, and this many bits for the index of a word in that page. */
const WORD_BITS = 13
const WORD_MASK = 2 ** WORD_BITS - 1
const NONE = 0
export const PAGE_BYTES_MAX = 4 * 2 ** WORD_BITS
const PAGES_MIN = 8
const BYTES_PER_BUCKET = 128
const SPARE_PAGES_MAX = 4
/** An event with this many uses is hot. */
const HOT_USES = 2

interface PageOwner {
  /** Hides the events of all the owner's pages at once, long before the last of them is freed. */
  readonly isDropped: boolean
}

/** A buffer that holds events one after the other. */
export class EventPage {
  readonly words: Uint32Array
  /** Includes the page's share of the hash table. */
  readonly byteLength: number
  usedWords = 0
  /** See `ReadCache.evictedBytes`. */
  queuedAt = 0

  constructor(
    readonly number: number,
    readonly bytes: Buffer,
    readonly owner: PageOwner
  ) {
    this.words = new Uint32Array(bytes.buffer)
    this.byteLength = Math.ceil(bytes.length * (1 + 4 / BYTES_PER_BUCKET))
  }

  fits(eventBytes: number): boolean {
    return this.usedWords + wordsOf(eventBytes) <= this.words.length
  }
}

/** A cached event: `bytes[start, end)`. Those bytes are valid only until anything is added to the cache. */
export interface CachedEvent {
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

/**
 * The memory of the cached events: reusable pages, and a chained hash table by file and position. An object for each event would take as
 * much memory as the event, and only full garbage collections would free it.
 */
export class EventPages {
  /** The largest event that fits into a page. Negative if the cache is too small for any. */
  readonly eventBytesMax: number
  readonly #pageBytes: number
  readonly #buckets: Uint32Array
  readonly #pages: (EventPage | undefined)[] = [undefined]
  readonly #freeNumbers: number[] = []
  readonly #spareBuffers: Buffer[] = []

  constructor(cacheBytes: number) {
    this.#pageBytes = Math.min(PAGE_BYTES_MAX, 4 * Math.floor(cacheBytes / PAGES_MIN / 4))
    this.eventBytesMax = this.#pageBytes - 4 * HEADER_WORDS
    this.#buckets = new Uint32Array(1 + Math.floor(cacheBytes / BYTES_PER_BUCKET))
  }

  allocate(owner: PageOwner): EventPage {
    const page = new EventPage(
      this.#freeNumbers.pop() ?? this.#pages.length,
      this.#spareBuffers.pop() ?? Buffer.allocUnsafeSlow(this.#pageBytes),
      owner
    )
    this.#pages[page.number] = page
    return page
  }

  has(file: number, position: number): boolean {
    return this.#find(file, position) !== NONE
  }

  /** Returns an event, and counts that as a use. */
  use(file: number, position: number): CachedEvent | undefined {
    const address = this.#find(file, position)
    if (address === NONE) return undefined
    const { bytes, words } = this.#pages[address >>> WORD_BITS]!
    const at = address & WORD_MASK
    words[at + Header.uses] = Math.min(HOT_USES, words[at + Header.uses]! + 1)
    const start = 4 * (at + HEADER_WORDS)
    return { bytes, start, end: start + words[at + Header.length]! }
  }

  /** Copies an event that no page has into one with room for it. */
  add(page: EventPage, file: number, position: number, event: Uint8Array, uses: number): void {
    const { words, usedWords: at } = page
    const bucket = this.#bucketOf(file, position)
    words[at + Header.next] = this.#buckets[bucket]!
    words[at + Header.file] = file
    words[at + Header.position] = position
    words[at + Header.length] = event.length
    words[at + Header.uses] = uses
    page.bytes.set(event, 4 * (at + HEADER_WORDS))
    page.usedWords += wordsOf(event.length)
    this.#buckets[bucket] = addressOf(page, at)
  }

  /** Removes a page with its events. `onHot` gets those that were used more than once, and may add them to another page. */
  free(page: EventPage, onHot?: (file: number, position: number, event: Uint8Array) => void): void {
    const { words } = page
    for (let at = 0; at < page.usedWords; at += wordsOf(words[at + Header.length]!)) {
      const file = words[at + Header.file]!
      const position = words[at + Header.position]!
      this.#unlink(this.#bucketOf(file, position), addressOf(page, at))
      if (words[at + Header.uses] === HOT_USES)
        onHot?.(
          file,
          position,
          new Uint8Array(words.buffer, 4 * (at + HEADER_WORDS), words[at + Header.length])
        )
    }
    this.#pages[page.number] = undefined
    this.#freeNumbers.push(page.number)
    // Erased content must not linger in a spare buffer.
    if (this.#spareBuffers.length < SPARE_PAGES_MAX) this.#spareBuffers.push(page.bytes.fill(0))
  }

  #find(file: number, position: number): number {
    let address = this.#buckets[this.#bucketOf(file, position)]!
    for (; address !== NONE; address = this.#field(address, Header.next)) {
      const { words, owner } = this.#pages[address >>> WORD_BITS]!
      const at = address & WORD_MASK
      if (words[at + Header.position] === position && words[at + Header.file] === file && !owner.isDropped)
        break
    }
    return address
  }

  #unlink(bucket: number, address: number): void {
    const next = this.#field(address, Header.next)
    let previous = this.#buckets[bucket]!
    if (previous === address) {
      this.#buckets[bucket] = next
      return
    }
    while (this.#field(previous, Header.next) !== address) previous = this.#field(previous, Header.next)
    this.#pages[previous >>> WORD_BITS]!.words[(previous & WORD_MASK) + Header.next] = next
  }

  #field(address: number, field: number): number {
    return this.#pages[address >>> WORD_BITS]!.words[(address & WORD_MASK) + field]!
  }

  /** Adjacent events get nearby buckets, which saves the CPU's cache misses when they are appended or evicted. */
  #bucketOf(file: number, position: number): number {
    return ((Math.imul(file, 0x9e3779b1) + (position >>> 6)) >>> 1) % this.#buckets.length
  }
}

const wordsOf = (eventBytes: number) => HEADER_WORDS + Math.ceil(eventBytes / 4)
const addressOf = (page: EventPage, word: number) => ((page.number << WORD_BITS) | word) >>> 0
