import type { CommittedEntry } from '../../../consensus/index.js'
import { InFlightMap, shareOf } from '../../../kernel/index.js'
import { type MaybePromise, ServerError } from '../../../wire/index.js'
import { decodeEntryHeader, type EntryHeader, entryBody } from '../../core/entry.js'
import type { AppendResult, FeatureState, StateServices } from '../../core/feature.js'
import { decodeSortable } from '../../core/state/keys.js'
import type { StateCut } from '../../core/state-cut.js'
import { type Claim, type Receipt, TABLES } from './claim.js'
import { ReceiptClock } from './receipt-clock.js'
import { type ClaimedEntry, decodeClaimedEntry, ReceiptEntry } from './receipt-entries.js'
import { cutTable, ReceiptTable, type SavedTable } from './receipt-table.js'

/** Suffix: a page number. Value: the receipts of that page. */
export const ReceiptKeyKind = { explicit: 0x6a, automatic: 0x6b } as const

const AUTOMATIC_LIFETIME_MS_MAX = 3_600_000
const NO_RECEIPTS: readonly Receipt[] = []

export interface SavedReceipts {
  readonly explicit: SavedTable
  readonly automatic: SavedTable
  readonly secret: string
  readonly clockMs: number
}

/** Ends an append that an earlier attempt has stored. To interceptors it is a failure, so that they compensate. */
export class RepeatedAppend extends ServerError {
  constructor(readonly receipt: Receipt) {
    super(
      'AXONIQ-4005',
      `Nothing was stored, because another attempt was stored at token ${receipt.firstToken}`
    )
  }
}

/** Why a transaction must not be stored, or else those of its claims that have no receipt yet. */
type ClaimOutcome = ServerError | readonly Claim[]

/** Applies an append only if its claims can be granted, and stores their receipts in the same step. */
export class ReceiptState implements FeatureState<SavedReceipts | undefined> {
  readonly explicit: ReceiptTable
  readonly automatic: ReceiptTable
  readonly clock: ReceiptClock
  /** Empty until the first idempotent command. */
  secret = ''
  /** The entries that this node is proposing. Other features have cached their work under the original inner buffer. */
  readonly proposed = new InFlightMap<Buffer, ClaimedEntry>()
  onReceipt = () => {}
  /** Whether any entry of this feature has been applied. Until then, checkpoints have nothing about receipts. */
  #isUsed = false
  #prepared: { body: ClaimedEntry; header: EntryHeader; outcome: ClaimOutcome } | undefined

  constructor(private readonly context: StateServices) {
    this.clock = new ReceiptClock(context.options.clock)
    this.explicit = new ReceiptTable(context, ReceiptKeyKind.explicit)
    this.automatic = new ReceiptTable(context, ReceiptKeyKind.automatic)
  }

  async load(saved: SavedReceipts): Promise<this> {
    await this.explicit.load(saved.explicit)
    await this.automatic.load(saved.automatic)
    this.secret = saved.secret
    this.clock.advanceTo(saved.clockMs)
    this.#isUsed = true
    return this
  }

  save(): SavedReceipts | undefined {
    if (!this.#isUsed) return undefined
    return {
      explicit: this.explicit.save(),
      automatic: this.automatic.save(),
      secret: this.secret,
      clockMs: this.clock.nowMs
    }
  }

  prepare(outer: EntryHeader, data: Buffer): Promise<void> | undefined {
    if (outer.kind !== ReceiptEntry.claimed) return undefined
    const body = this.proposed.get(data) ?? decodeClaimedEntry(data)
    // A context that adopts a preserved log writes its id only into the outer header.
    const { kind, storedAtMs, epoch } = decodeEntryHeader(body.inner)
    const header = { kind, contextId: outer.contextId, storedAtMs, epoch: epoch! }
    const outcome = this.checkClaims(body.claims, outer.storedAtMs, body.countMax)
    return outcome instanceof Promise
      ? outcome.then(checked => this.#prepareInner(body, header, checked))
      : this.#prepareInner(body, header, outcome)
  }

  apply({ kind, storedAtMs }: EntryHeader, entry: CommittedEntry): unknown {
    this.#isUsed = true
    if (kind === ReceiptEntry.claimed) return this.#applyClaimed(entry)
    if (kind === ReceiptEntry.secret) this.secret ||= entryBody(entry.data).toString()
    else {
      this.clock.advanceTo(decodeSortable(entryBody(entry.data)))
      for (const table of TABLES) this[table].dropExpired(this.#nowOf(table, storedAtMs))
    }
    return undefined
  }

  hasExpired(wallMs: number): boolean {
    return TABLES.some(table => this[table].expiredPages(this.#nowOf(table, wallMs)).length > 0)
  }

  /** Checks a transaction's claims against the receipts. The leader calls this in advance, but only the call for its log entry is authoritative. */
  checkClaims(claims: readonly Claim[], wallMs: number, countMax: number): MaybePromise<ClaimOutcome> {
    for (const { table, keyHash } of claims)
      if (this[table].mayHave(keyHash))
        return Promise.all(claims.map(claim => this[claim.table].find(claim))).then(receipts =>
          this.#decide(claims, receipts, wallMs, countMax)
        )
    return this.#decide(claims, NO_RECEIPTS, wallMs, countMax)
  }

  /** `receipts` has the newest receipt of each claim's key. */
  #decide(
    claims: readonly Claim[],
    receipts: readonly (Receipt | undefined)[],
    wallMs: number,
    countMax: number
  ): ClaimOutcome {
    let granted = claims
    for (let i = 0; i < claims.length; i++) {
      const claim = claims[i]!
      const receipt = receipts.at(i)
      const isNew =
        receipt === undefined || (claim.table === 'explicit' && receipt.expiresAtMs <= this.clock.nowMs)
      const refusal = isNew ? this.#refuseNew(claim, wallMs, countMax) : refuseRepeat(claim, receipt)
      if (refusal !== undefined) return refusal
      if (!isNew) granted = granted.filter(other => other !== claim)
    }
    return granted
  }

  #prepareInner(body: ClaimedEntry, header: EntryHeader, outcome: ClaimOutcome): Promise<void> | undefined {
    this.#prepared = { body, header, outcome }
    return outcome instanceof Error ? undefined : this.context.prepare(body.inner, header)
  }

  #applyClaimed({ index, term }: CommittedEntry): unknown {
    const { body, header, outcome } = this.#prepared!
    this.#prepared = undefined
    if (outcome instanceof Error) return outcome
    const head = this.context.segments.nextToken
    const result = this.context.apply({ index, term, data: body.inner }, header)
    if (this.context.segments.nextToken === head) return result
    for (const claim of outcome) this[claim.table].add(claim, result as AppendResult, body.countMax)
    this.onReceipt()
    return result
  }

  #nowOf(table: Claim['table'], wallMs: number): number {
    return table === 'automatic' ? wallMs : this.clock.nowMs
  }

  #refuseNew(claim: Claim, wallMs: number, countMax: number): ServerError | undefined {
    const { count, countsByOwner, forgottenUntilMs } = this[claim.table]
    // An attempt whose receipt may have been dropped is refused, so no delay and no wrong clock can make a resend a duplicate.
    const isExpired = claim.expiresAtMs <= Math.max(wallMs, forgottenUntilMs)
    if (claim.table === 'automatic' && (isExpired || claim.expiresAtMs > wallMs + AUTOMATIC_LIFETIME_MS_MAX))
      return new ServerError(
        'AXONIQ-2011',
        "This attempt stored nothing, because its automatic key has expired, or lasts over an hour, by the server's clock"
      )
    const own = countsByOwner.get(claim.owner) ?? 0
    if (count < countMax && (claim.owner === 0 || own < shareOf(countMax, count - own))) return undefined
    const { name } = this.context.options
    const cause =
      count < countMax
        ? `the sender has used up its share of the ${countMax} receipts of context ${name}`
        : `context ${name} already holds its maximum of ${countMax} receipts`
    return new ServerError(
      'AXONIQ-2011',
      `Nothing was stored, because ${cause}. Retry when some have expired, or ask an administrator to raise the context property receipts.max`
    )
  }
}

/** Carries the receipts of the transactions before the cut, so that the retry of a later request is stored again. */
export async function cutReceipts(cut: StateCut, saved?: SavedReceipts): Promise<SavedReceipts | undefined> {
  if (saved === undefined) return undefined
  const explicit = await cutTable(cut, ReceiptKeyKind.explicit, saved.explicit)
  const automatic = await cutTable(cut, ReceiptKeyKind.automatic, saved.automatic)
  return { ...saved, explicit, automatic }
}

function refuseRepeat({ attempt, fingerprint }: Claim, receipt: Receipt): ServerError | undefined {
  // The attempt that owns the receipt may commit again, and so may a saga that has copied its mark from a stored event.
  if (attempt !== 0 && attempt === receipt.attempt) return undefined
  if (fingerprint === receipt.fingerprint || fingerprint === 0 || receipt.fingerprint === 0)
    return new RepeatedAppend(receipt)
  return new ServerError(
    'AXONIQ-2010',
    `Nothing was stored, because this idempotency key or command id was used for a request with other content, whose events are at token ${receipt.firstToken}. Use a new one for each request`
  )
}
