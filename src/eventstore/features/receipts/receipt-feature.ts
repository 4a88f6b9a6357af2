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
import { type Claim, KEY_BYTES } from './claim.js'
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
  /** The latest attempt of each key. The next one waits for it, so that retries during a slow commit do not fill the log with copies. */
  readonly #running = new InFlightMap<string, Promise<unknown>>()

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
    const { key, mark, expiresAtMs } = identity
    if (key !== '' && this.store.featureVersion < RECEIPT_FEATURE_VERSION) {
      // A client does without its automatic key, and should not have to wait for that.
      if (expiresAtMs !== 0)
        throw new ServerError(
          'AXONIQ-2011',
          'This attempt stored nothing, because the context keeps no receipts yet'
        )
      await this.store.requireFeatureVersion(RECEIPT_FEATURE_VERSION, 'Idempotency keys')
    }
    const claims = key === '' && mark !== undefined ? [] : [this.#claimOfKey(identity)]
    if (mark !== undefined) claims.push(...(await this.#claimsOfMark(mark)))
    let stored: AppendResult = { firstToken: 0, count: 0 }
    try {
      await this.#write(claims, write, result => (stored = result as AppendResult))
      return { firstToken: stored.firstToken, count: stored.count, isRepeat: false }
    } catch (error) {
      if (!(error instanceof RepeatedAppend) || error.receipt.attempt !== 0) throw error
      return { firstToken: error.receipt.firstToken, count: error.receipt.count, isRepeat: true }
    }
  }

  /**
   * Runs `write` for the command with this mark. Rejects with AXONIQ-4005 if another attempt of the command has stored events. A success
   * would make the handler publish and cache events that do not exist.
   */
  async appendFor<Result>(mark: string | undefined, write: Write<Result>): Promise<Result> {
    return this.#write(mark === undefined ? [] : await this.#claimsOfMark(mark), write)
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

  #claimOfKey({ caller, owner = 0, key, expiresAtMs, fingerprint }: AppendIdentity): Claim {
    if (key === '' || key.length > KEY_CHARACTERS_MAX)
      throw new ServerError(
        'AXONIQ-2010',
        `An idempotency key must have 1 to ${KEY_CHARACTERS_MAX} characters, not ${key.length}`
      )
    const digest = hash('sha256', `${caller.length} ${caller}${key}`, 'binary')
    return {
      key: digest.slice(0, KEY_BYTES),
      // A plain checksum would give away a short field that is encrypted or erased. The half of the digest that is not stored masks it.
      fingerprint: fingerprint && crc32(digest.slice(KEY_BYTES), fingerprint),
      attempt: 0,
      expiresAtMs: expiresAtMs || this.state.current.clock.expiryOf(this.limits.windowMs),
      table: expiresAtMs === 0 ? 'explicit' : 'automatic',
      owner: this.#hasShares ? owner : 0
    }
  }

  get #hasShares(): boolean {
    return this.store.featureVersion >= SHARE_FEATURE_VERSION
  }

  /** A mark that is not this context's, or has expired, claims nothing. Imported and copied events have such marks. */
  async #claimsOfMark(mark: string): Promise<Claim[]> {
    // A new leader may not have applied the secret yet.
    if (this.state.current.secret === '') await this.store.caughtUp()
    const { secret, clock } = this.state.current
    const claim = verifyMark(secret, mark)
    if (claim === undefined || claim.expiresAtMs <= clock.nowMs) return []
    // The window starts with the append, not with the delivery.
    return [
      {
        ...claim,
        expiresAtMs: clock.expiryOf(this.limits.windowMs),
        owner: this.#hasShares ? claim.owner : 0
      }
    ]
  }

  async #write<Result>(
    claims: readonly Claim[],
    write: Write<Result>,
    onApplied?: (result: unknown) => void
  ): Promise<Result> {
    const { countMax } = this.limits
    const propose: Propose = async inner => {
      const { proposed } = this.state.current
      const body = { claims, countMax, inner }
      const entry = claims.length === 0 ? inner : encodeClaimedEntry(body)
      proposed.set(entry, body)
      try {
        const result = await this.store.propose(entry)
        throwIfServerError(result)
        onApplied?.(result)
        return result
      } finally {
        proposed.delete(entry)
      }
    }
    const key = claims.at(-1)?.key
    if (key === undefined) return write(propose)
    const start = () => this.#attempt(claims, () => write(propose))
    const attempt = this.#running.get(key)?.then(start, start) ?? start()
    this.#running.set(key, attempt)
    try {
      return await attempt
    } finally {
      if (this.#running.get(key) === attempt) this.#running.delete(key)
    }
  }

  async #attempt<Result>(claims: readonly Claim[], write: () => Promise<Result>): Promise<Result> {
    try {
      throwIfServerError(
        await this.state.current.checkClaims(claims, this.store.options.clock.now(), this.limits.countMax)
      )
      return await write()
    } catch (error) {
      if (error instanceof RepeatedAppend || !isRefusal(error)) throw error
      // The cause may be an earlier attempt which this node, as a new leader, had not applied when it looked for the receipt.
      await this.store.caughtUp()
      const refusal = await this.#refusalOf(claims)
      throw refusal instanceof RepeatedAppend ? refusal : error
    }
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
