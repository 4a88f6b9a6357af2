import { yieldToEventLoop } from '../../../kernel/index.js'
import type { AppendResult, StateServices } from '../../core/feature.js'
import { bucketForContext, decodeSortable, encodeSortable } from '../../core/state/keys.js'
import type { StateCut } from '../../core/state-cut.js'
import { CLAIM_BYTES, type Claim, OWNER_BYTES, type Receipt, readClaim, writeClaim } from './claim.js'
import { PageIndex } from './page-index.js'

/** A claim, followed by `u48 firstToken, u32 count`, and in a page with owners by its owner. */
const RECEIPT_BYTES = CLAIM_BYTES + 10
const PAGE_RECEIPTS_MAX = 128
const PAGE_BYTES_MAX = PAGE_RECEIPTS_MAX * (RECEIPT_BYTES + OWNER_BYTES)
/** A page counts toward the bound until all its receipts have expired, so it may hold only this share of the bound. */
const PAGE_SHARE_MAX = 0.01
/** How many pages are loaded or dropped without yielding. */
const PAGES_PER_STEP = 32

/** The number of the open page, its receipts in Base64, and `ReceiptTable.forgottenUntilMs`. */
export interface SavedTable {
  readonly page: number
  readonly receipts: string
  readonly forgottenUntilMs: number
  /** The number of the first page with owners. Absent until a receipt has one. */
  readonly ownersFromPage?: number | undefined
}

/** What stays in memory of a page. */
interface Page {
  /** The hash of each receipt's key, to remove it from the `PageIndex`. */
  readonly hashes: Uint32Array
  /** The number of receipts of each owner. Absent in a page without owners. */
  owners?: Map<number, number>
  lastExpiresAtMs: number
  count: number
}

/**
 * Stores receipts in pages, in the order of their transactions. The open page is part of the checkpoint, and each other page is one value
 * in the state store. So a new key causes no read, and writes and deletions are shared by many receipts.
 */
export class ReceiptTable {
  count = 0
  /** No receipt that expires after this time has been dropped. */
  forgottenUntilMs = 0
  readonly #bucket: Buffer
  readonly #index = new PageIndex()
  readonly #pages = new Map<number, Page>()
  readonly #countsByOwner = new Map<number, number>()
  #ownersFromPage: number | undefined
  #openNumber = 0
  #open: Buffer | undefined

  constructor(
    private readonly context: Pick<StateServices, 'overlay' | 'keySpace' | 'options'>,
    keyKind: number
  ) {
    this.#bucket = bucketForContext(keyKind, context.keySpace)
  }

  /** The number of receipts of each owner but 0. */
  get countsByOwner(): ReadonlyMap<number, number> {
    return this.#countsByOwner
  }

  async load({ page, receipts, forgottenUntilMs, ownersFromPage }: SavedTable): Promise<void> {
    this.#ownersFromPage = ownersFromPage
    const { overlay, options } = this.context
    for (let next = 0; next < page; await yieldToEventLoop(options.clock)) {
      const items = await overlay.range(this.#bucket, { gte: encodeSortable(next), limit: PAGES_PER_STEP })
      for (const { suffix, value } of items) this.#loadPage(decodeSortable(suffix), value)
      next = items.length === 0 ? page : decodeSortable(items.at(-1)!.suffix) + 1
    }
    const open = Buffer.from(receipts, 'base64')
    this.#loadPage(page, open)
    this.#open = Buffer.concat([open], PAGE_BYTES_MAX)
    this.#openNumber = page
    this.forgottenUntilMs = forgottenUntilMs
  }

  save(): SavedTable {
    return {
      page: this.#openNumber,
      receipts: this.#openReceipts.toString('base64'),
      forgottenUntilMs: this.forgottenUntilMs,
      ...(this.#ownersFromPage !== undefined && { ownersFromPage: this.#ownersFromPage })
    }
  }

  /** Nearly always false if no key with this hash has a receipt. */
  mayHave(keyHash: number): boolean {
    return this.#index.pagesOf(keyHash) !== undefined
  }

  /** Returns the newest receipt of a claim's key, which may have expired. */
  find({ key, keyHash }: Claim): Promise<Receipt | undefined> {
    return this.#read(Buffer.from(key, 'latin1'), this.#index.pagesOf(keyHash) ?? [])
  }

  add(claim: Claim, { firstToken, count }: AppendResult, countMax: number): void {
    if (claim.owner !== 0 && this.#ownersFromPage === undefined) {
      if (this.#openReceipts.length > 0) this.#closePage()
      this.#ownersFromPage = this.#openNumber
    }
    const page = this.#addToIndex(this.#openNumber, claim)
    const bytes = receiptBytesOf(this.#openNumber, this.#ownersFromPage)
    const offset = (page.count - 1) * bytes
    this.#open ??= Buffer.alloc(PAGE_BYTES_MAX)
    writeClaim(claim, this.#open, offset)
    this.#open.writeUIntBE(firstToken, offset + CLAIM_BYTES, 6)
    this.#open.writeUInt32BE(count, offset + CLAIM_BYTES + 6)
    if (bytes > RECEIPT_BYTES) this.#open.writeUInt32BE(claim.owner, offset + RECEIPT_BYTES)
    if (page.count >= Math.min(PAGE_RECEIPTS_MAX, PAGE_SHARE_MAX * countMax)) this.#closePage()
  }

  /** Returns the numbers of the first few pages whose receipts have all expired. */
  expiredPages(nowMs: number): number[] {
    const expired: number[] = []
    for (const [number, { lastExpiresAtMs }] of this.#pages)
      if (lastExpiresAtMs <= nowMs && expired.push(number) === PAGES_PER_STEP) break
    return expired
  }

  dropExpired(nowMs: number): void {
    for (const number of this.expiredPages(nowMs)) {
      const { hashes, owners = [], count, lastExpiresAtMs } = this.#pages.get(number)!
      for (const hash of hashes.subarray(0, count)) this.#index.remove(hash, number)
      this.#pages.delete(number)
      this.count -= count
      for (const [owner, owned] of owners) addCount(this.#countsByOwner, owner, -owned)
      this.forgottenUntilMs = Math.max(this.forgottenUntilMs, lastExpiresAtMs)
      this.context.overlay.delete(this.#bucket, encodeSortable(number))
    }
  }

  get #openReceipts(): Buffer {
    const count = this.#pages.get(this.#openNumber)?.count ?? 0
    const bytes = receiptBytesOf(this.#openNumber, this.#ownersFromPage)
    return this.#open?.subarray(0, count * bytes) ?? Buffer.alloc(0)
  }

  #closePage(): void {
    this.context.overlay.put(this.#bucket, encodeSortable(this.#openNumber), Buffer.from(this.#openReceipts))
    this.#openNumber++
  }

  #loadPage(number: number, receipts: Buffer): void {
    const bytes = receiptBytesOf(number, this.#ownersFromPage)
    for (let at = 0; at < receipts.length; at += bytes) {
      const owner = bytes > RECEIPT_BYTES ? receipts.readUInt32BE(at + RECEIPT_BYTES) : 0
      this.#addToIndex(number, readClaim(receipts, at, undefined, owner))
    }
  }

  #addToIndex(number: number, { keyHash, expiresAtMs, owner }: Claim): Page {
    let page = this.#pages.get(number)
    if (page === undefined) {
      page = { hashes: new Uint32Array(PAGE_RECEIPTS_MAX), lastExpiresAtMs: 0, count: 0 }
      this.#pages.set(number, page)
    }
    this.#index.add(keyHash, number)
    page.hashes[page.count++] = keyHash
    page.lastExpiresAtMs = Math.max(page.lastExpiresAtMs, expiresAtMs)
    this.count++
    if (owner !== 0) {
      page.owners ??= new Map()
      addCount(page.owners, owner, 1)
      addCount(this.#countsByOwner, owner, 1)
    }
    return page
  }

  async #read(key: Buffer, pages: number[]): Promise<Receipt | undefined> {
    for (const number of pages.sort((a, b) => b - a)) {
      const page =
        number === this.#openNumber
          ? this.#openReceipts
          : await this.context.overlay.get(this.#bucket, encodeSortable(number))
      // A key is a long hash, so it cannot occur anywhere but at the start of its receipt.
      const at = page?.lastIndexOf(key) ?? -1
      if (page === undefined || at < 0) continue
      const firstToken = page.readUIntBE(at + CLAIM_BYTES, 6)
      return { ...readClaim(page, at), firstToken, count: page.readUInt32BE(at + CLAIM_BYTES + 6) }
    }
    return undefined
  }
}

function receiptBytesOf(page: number, ownersFromPage = Number.POSITIVE_INFINITY): number {
  return RECEIPT_BYTES + (page >= ownersFromPage ? OWNER_BYTES : 0)
}

function addCount(counts: Map<number, number>, owner: number, change: number): void {
  const count = (counts.get(owner) ?? 0) + change
  if (count === 0) counts.delete(owner)
  else counts.set(owner, count)
}

/** Shortens each page of a table to the receipts before the cut. */
export async function cutTable(cut: StateCut, keyKind: number, saved: SavedTable): Promise<SavedTable> {
  const shorten = (number: number, page: Buffer) => {
    const bytes = receiptBytesOf(number, saved.ownersFromPage)
    let end = 0
    while (end < page.length && page.readUIntBE(end + CLAIM_BYTES, 6) < cut.nextToken) end += bytes
    return page.subarray(0, end)
  }
  for await (const [key, page] of cut.items(keyKind)) {
    const shortened = shorten(decodeSortable(key, key.length - 8), page)
    if (shortened.length > 0) await cut.put(key, shortened)
  }
  return { ...saved, receipts: shorten(saved.page, Buffer.from(saved.receipts, 'base64')).toString('base64') }
}
