import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { DelayedTask, InFlightMap } from '../../../kernel/index.js'
import { type CommandLookup, type CommandStatus, ServerError } from '../../../wire/index.js'
import { encodeEntry } from '../../core/entry.js'
import type { ReceiptLimits } from '../../core/event-store-options.js'
import {
  type ApiServices,
  type AppendResult,
  defineFeature,
  type LeaderTask,
  type Propose,
  throwIfServerError
} from '../../core/feature.js'
import { encodeSortable } from '../../core/state/keys.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { type Claim, hashOfKey, KEY_BYTES } from './claim.js'
import { issueMark, verifyMark } from './marks.js'
import { encodeClaimedEntry, ReceiptEntry } from './receipt-entries.js'
import {
  cutReceipts,
  ReceiptKeyKind,
  ReceiptState,
  RepeatedAppend,
  type SavedReceipts
} from './receipt-state.js'

export const DEFAULT_RECEIPT_LIMITS: ReceiptLimits = { windowMs: 24 * 3_600_000, countMax: 1_000_000 }
const RECEIPT_FEATURE_VERSION = 7
/** From this version on, claims have owners. */
const SHARE_FEATURE_VERSION = 8
const KEY_CHARACTERS_MAX = 255
/** A mark has to outlast its handler, however short the window is. */
const MARK_LIFETIME_MS_MIN = 24 * 3_600_000
const EXPIRY_INTERVAL_MS = 1000

/** What identifies the attempts of an append. */
export interface AppendIdentity {
  /** The id of the caller's identity. */
  readonly caller: string
  /** See `receiptOwnerOf`. */
  readonly owner?: number
  /** May be empty if there is a `mark`. */
  readonly key: string
  /** 0, unless the key is automatic. */
  readonly expiresAtMs: number
  /** See `Claim`. */
  readonly fingerprint: number
  /** The mark of the command that is being handled. */
  readonly mark?: string | undefined
}

export interface KeyedAppendResult extends AppendResult {
  readonly isRepeat: boolean
}

/** Intercepts, checks and stores a transaction. It must propose its entry through `propose`. */
type Write<Result> = (propose: Propose) => Promise<Result>

/** Makes appends and commands idempotent (ADR 61). */
export class ReceiptApi {
  /**
   * The hashes of the keys that have an attempt running, each with the attempts that wait for it. Otherwise, retries during a slow commit
   * would fill the log with copies.
   */
  readonly #running = new InFlightMap<number, (() => void)[]>()

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<ReceiptState>
  ) {}

  get limits(): ReceiptLimits {
    return this.store.options.manager.receiptLimitsOf(this.store.name)
  }

  /** The number of receipts in each table. `limits.countMax` applies to each. */
  get counts(): { readonly explicit: number; readonly automatic: number } {
    const { explicit, automatic } = this.state.current
    return { explicit: explicit.count, automatic: automatic.count }
  }

  /** The number of explicit receipts of the caller that has the most. It is 0 without access control. */
  get largestOwnerCount(): number {
    let largest = 0
    for (const count of this.state.current.explicit.countsByOwner.values()) largest = Math.max(largest, count)
    return largest
  }

  /**
   * Runs `write` unless the key has a receipt, and returns where the transaction is stored (Receipts.Append). Rejects with AXONIQ-2010 if
   * the key was used for other events, with AXONIQ-2011 if no receipt can be kept, and like `appendFor` if there is a mark.
   */
  async append(identity: AppendIdentity, write: Write<unknown>): Promise<KeyedAppendResult> {
    const { store, state } = this
    if (identity.key !== '' && store.featureVersion < RECEIPT_FEATURE_VERSION)
      await this.#requireReceipts(identity)
    // A new leader may not have applied the secret yet.
    if (identity.mark !== undefined && state.current.secret === '') await store.caughtUp()
    const { windowMs, countMax } = this.limits
    const claims = this.#claimsOf(identity, windowMs)
    let stored: AppendResult = { firstToken: 0, count: 0 }
    const propose: Propose = async inner => {
      const { proposed } = state.current
      const body = { claims, countMax, inner }
      const entry = claims.length === 0 ? inner : encodeClaimedEntry(body)
      proposed.set(entry, body)
      try {
        const result = await store.propose(entry)
        throwIfServerError(result)
        stored = result as AppendResult
        return result
      } finally {
        proposed.delete(entry)
      }
    }
    const turn = this.#enter(claims)
    if (turn !== undefined) await turn
    try {
      const outcome = state.current.checkClaims(claims, store.options.clock.now(), countMax)
      throwIfServerError(outcome instanceof Promise ? await outcome : outcome)
      await write(propose)
      return { firstToken: stored.firstToken, count: stored.count, isRepeat: false }
    } catch (error) {
      return await this.#repeatOf(claims, error)
    } finally {
      this.#leave(claims)
    }
  }

  /**
   * Runs `write` for the command with this mark. Rejects with AXONIQ-4005 if another attempt of the command has stored events. A success
   * would make the handler publish and cache events that do not exist.
   */
  async appendFor<Result>(mark: string | undefined, write: Write<Result>): Promise<Result> {
    if (mark === undefined) return write(entry => this.store.propose(entry))
    let result: Result
    await this.append({ caller: '', key: '', expiresAtMs: 0, fingerprint: 0, mark }, async propose => {
      result = await write(propose)
    })
    return result!
  }

  /** Returns the transaction that is stored under an explicit key, after a read barrier (Receipts.Find). */
  async find(caller: string, key: string): Promise<AppendResult | undefined> {
    await this.store.caughtUp()
    return this.findApplied(caller, key)
  }

  /** Like `find`, for a caller that has passed a read barrier already. */
  async findApplied(caller: string, key: string): Promise<AppendResult | undefined> {
    const claim = this.#claimOfKey({ caller, key, expiresAtMs: 0, fingerprint: 0 })
    const refusal = await this.#refusalOf([claim])
    return refusal instanceof RepeatedAppend ? refusal.receipt : undefined
  }

  /** Returns the status of each command after a read barrier. Call it on the leader. */
  async lookUp(commands: readonly CommandLookup[]): Promise<CommandStatus[]> {
    const { store, state } = this
    const { randomId } = store.options
    await store.caughtUp()
    if (state.current.secret === '') {
      await store.requireFeatureVersion(RECEIPT_FEATURE_VERSION, 'Idempotent commands')
      await store.propose(encodeEntry(store.header(ReceiptEntry.secret), Buffer.from(randomId())), 'exempt')
    }
    const expiresAtMs = state.current.clock.expiryOf(Math.max(this.limits.windowMs, MARK_LIFETIME_MS_MIN))
    const statuses = commands.map(async (command): Promise<CommandStatus> => {
      const { claim, mark } = issueMark(state.current.secret, command, { nonce: randomId(), expiresAtMs })
      const refusal = await this.#refusalOf([claim])
      if (refusal === undefined) return { is: 'new', attempt: claim.attempt, mark }
      if (!(refusal instanceof RepeatedAppend))
        return { is: 'refused', code: refusal.code, message: refusal.message }
      return { is: 'applied', attempt: refusal.receipt.attempt, firstToken: refusal.receipt.firstToken }
    })
    return Promise.all(statuses)
  }

  #requireReceipts({ expiresAtMs }: AppendIdentity): Promise<void> {
    // A client does without its automatic key, and should not have to wait for that.
    if (expiresAtMs !== 0)
      throw new ServerError(
        'AXONIQ-2011',
        'This attempt stored nothing, because the context keeps no receipts yet'
      )
    return this.store.requireFeatureVersion(RECEIPT_FEATURE_VERSION, 'Idempotency keys')
  }

  #claimsOf(identity: AppendIdentity, windowMs: number): Claim[] {
    const { key, mark } = identity
    const claims = key === '' && mark !== undefined ? [] : [this.#claimOfKey(identity, windowMs)]
    const claim = mark === undefined ? undefined : this.#claimOfMark(mark, windowMs)
    if (claim !== undefined) claims.push(claim)
    return claims
  }

  #claimOfKey(
    { caller, owner = 0, key, expiresAtMs, fingerprint }: AppendIdentity,
    windowMs = this.limits.windowMs
  ): Claim {
    if (key === '' || key.length > KEY_CHARACTERS_MAX)
      throw new ServerError(
        'AXONIQ-2010',
        `An idempotency key must have 1 to ${KEY_CHARACTERS_MAX} characters, not ${key.length}`
      )
    const digest = hash('sha256', `${caller.length} ${caller}${key}`, 'binary')
    return {
      key: digest.slice(0, KEY_BYTES),
      keyHash: hashOfKey(digest),
      // A plain checksum would give away a short field that is encrypted or erased. The half of the digest that is not stored masks it.
      fingerprint: fingerprint && crc32(digest.slice(KEY_BYTES), fingerprint),
      attempt: 0,
      expiresAtMs: expiresAtMs || this.state.current.clock.expiryOf(windowMs),
      table: expiresAtMs === 0 ? 'explicit' : 'automatic',
      owner: this.#hasShares ? owner : 0
    }
  }

  get #hasShares(): boolean {
    return this.store.featureVersion >= SHARE_FEATURE_VERSION
  }

  /** A mark that is not this context's, or has expired, claims nothing. Imported and copied events have such marks. */
  #claimOfMark(mark: string, windowMs: number): Claim | undefined {
    const { secret, clock } = this.state.current
    const claim = verifyMark(secret, mark)
    if (claim === undefined || claim.expiresAtMs <= clock.nowMs) return undefined
    // The window starts with the append, not with the delivery.
    return { ...claim, expiresAtMs: clock.expiryOf(windowMs), owner: this.#hasShares ? claim.owner : 0 }
  }

  /** Returns a promise if an earlier attempt has to `#leave` first. */
  #enter(claims: readonly Claim[]): Promise<void> | undefined {
    const keyHash = claims.at(-1)?.keyHash
    if (keyHash === undefined) return undefined
    const waiting = this.#running.get(keyHash)
    if (waiting !== undefined) return new Promise(resolve => waiting.push(resolve))
    this.#running.set(keyHash, [])
    return undefined
  }

  #leave(claims: readonly Claim[]): void {
    const keyHash = claims.at(-1)?.keyHash
    if (keyHash === undefined) return
    const next = this.#running.get(keyHash)!.shift()
    if (next === undefined) this.#running.delete(keyHash)
    else next()
  }

  /** Returns the first result of an append that has failed because it is a repeat. Otherwise, rejects with the reason for its failure. */
  async #repeatOf(claims: readonly Claim[], error: unknown): Promise<KeyedAppendResult> {
    let cause = error
    if (claims.length > 0 && !(error instanceof RepeatedAppend) && isRefusal(error)) {
      // The cause may be an earlier attempt which this node, as a new leader, had not applied when it looked for the receipt.
      await this.store.caughtUp()
      const refusal = await this.#refusalOf(claims)
      if (refusal instanceof RepeatedAppend) cause = refusal
    }
    if (!(cause instanceof RepeatedAppend) || cause.receipt.attempt !== 0) throw cause
    return { firstToken: cause.receipt.firstToken, count: cause.receipt.count, isRepeat: true }
  }

  async #refusalOf(claims: readonly Claim[]): Promise<ServerError | undefined> {
    const outcome = await this.state.read(async state =>
      state.checkClaims(claims, this.store.options.clock.now(), this.limits.countMax)
    )
    return outcome instanceof Error ? outcome : undefined
  }
}

/** Returns whether the leader has turned an append down. The excluded codes mean that it is no longer leader, or may have stored it. */
function isRefusal(error: unknown): boolean {
  return (
    error instanceof ServerError &&
    !['AXONIQ-1100', 'AXONIQ-2100', 'AXONIQ-6101', 'AXONIQ-10003'].includes(error.code)
  )
}

/** Advances the `ReceiptClock`, and drops expired receipts. A context that has no receipts has no timer either. */
function expireReceipts({
  store,
  state,
  api
}: {
  store: ApiServices
  api: ReceiptApi
  state: ReceiptState
}): LeaderTask {
  const { clock, log } = store.options
  const dueMs = () => state.clock.dueMs(api.limits.windowMs)
  const expire = async () => {
    try {
      while (!task.isStopped && (dueMs() > state.clock.nowMs || state.hasExpired(clock.now())))
        await store.propose(encodeEntry(store.header(ReceiptEntry.expire), encodeSortable(dueMs())), 'exempt')
    } catch (error) {
      log.debug({ context: store.name, error }, 'failed to drop expired receipts; retrying')
    }
    schedule()
  }
  const schedule = () => {
    if (state.explicit.count + state.automatic.count > 0) task.schedule(EXPIRY_INTERVAL_MS)
  }
  const task = new DelayedTask(clock, () => void expire())
  state.onReceipt = schedule
  schedule()
  return task
}

/** Receipts, which record the transaction that an idempotency key or a command has stored. */
export const receiptFeature = defineFeature({
  name: 'receipts',
  entryKinds: ReceiptEntry,
  keyKinds: ReceiptKeyKind,
  featureVersion: SHARE_FEATURE_VERSION,
  open: (context, saved: SavedReceipts | undefined) =>
    saved === undefined ? new ReceiptState(context) : new ReceiptState(context).load(saved),
  cut: cutReceipts,
  serve: (store, state: LiveState<ReceiptState>) => new ReceiptApi(store, state),
  lead: expireReceipts
})
