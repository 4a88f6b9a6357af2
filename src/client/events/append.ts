/** Sends an append, and settles it if its outcome is unknown (ADRs 41 and 61). */
import { type Rpc, rpcs } from '../../wire/generated/rpcs.js'
import { isTransient, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { ConflictError, hasCode, MyelinError, OutcomeUnknownError, reasonOf } from '../errors.js'
import { currentCommandId } from '../middleware/causation.js'
import type { Outcome } from '../model/decision.js'
import { type Finding, inspect } from './inspect.js'
import type { Key, Receipts } from './receipts.js'
import { eventsOf, keyedRequests, type Transaction } from './transaction.js'

/** The codes with which a call can end although its transaction is, or will be, committed. */
const INCONCLUSIVE_CODES = ['AXONIQ-0001', 'AXONIQ-1500', 'AXONIQ-3001', 'AXONIQ-9500', 'AXONIQ-10003']

export class Append {
  /** The generation of the condition, extended to the stored events. It is set only if the server has confirmed them directly. */
  generationId: string | undefined
  /** A position at or before the one that any attempt can get. */
  readonly #floor: number
  readonly #signal: AbortSignal | undefined
  readonly #isExplicit: boolean
  #key: Key | undefined
  #commandId = currentCommandId()

  constructor(
    private readonly session: Session,
    private readonly receipts: Receipts,
    private readonly transaction: Transaction,
    { key, signal }: { readonly key: Key | undefined; readonly signal: AbortSignal | undefined }
  ) {
    this.#floor = receipts.reader.knownHead
    this.#signal = signal
    this.#isExplicit = key !== undefined
    this.#key = key
  }

  async run(): Promise<Outcome> {
    const isRefused = (error: unknown) => isTransient(error) && !(error instanceof OutcomeUnknownError)
    try {
      return await retrying(new TimedRetry(this.session, this.#signal, isRefused), () => this.#sendFirst())
    } catch (error) {
      const canSettle = (this.#key ?? this.transaction.guard) !== undefined && !this.#signal?.aborted
      if (!(error instanceof OutcomeUnknownError && canSettle)) throw error
      return this.#settle(error)
    }
  }

  /** Makes an attempt while none can have been stored. Only then may the append get a new automatic key, or do without one. */
  async #sendFirst(): Promise<Outcome> {
    if (this.#isExplicit) return this.#send()
    this.#key = this.transaction.guard === undefined ? this.receipts.automaticKey() : undefined
    try {
      return await this.#send()
    } catch (error) {
      const isUnsupported = hasCode(error, 'AXONIQ-1002')
      if (!isUnsupported && !(this.#key && hasCode(error, 'AXONIQ-2011'))) throw error
      // A server without receipts cannot be the one that has delivered the command.
      if (isUnsupported) this.#commandId = undefined
      this.receipts.pause(isUnsupported ? 'unsupported' : 'refused')
      this.#key = undefined
      return this.#send()
    }
  }

  /** Makes one attempt. Any error but `OutcomeUnknownError` and AXONIQ-6101 means that it stored nothing. */
  async #send(): Promise<Outcome> {
    const { transaction } = this
    if (this.#key !== undefined || this.#commandId !== undefined) {
      const receipt = await this.#commit(
        rpcs.Receipts.Append,
        keyedRequests(transaction, this.#key, this.#commandId)
      )
      this.generationId = receipt.generation
      const result = this.#stored(receipt.firstToken + receipt.count)
      if (!(receipt.isRepeat && this.#isExplicit)) return result
      return { ...(await this.receipts.outcomeOf(receipt)), marker: result.marker }
    }
    if (transaction.isTagged) {
      const { consistencyMarker, generation } = await this.#commit(rpcs.DcbEventStore.Append)
      this.generationId = generation
      return this.#stored(consistencyMarker)
    }
    await this.#commit(rpcs.EventStore.AppendEvent)
    return this.#stored(undefined)
  }

  #stored(marker: number | undefined): Outcome {
    const { transaction } = this
    const { ids, isTagged } = transaction
    const { reader } = this.receipts
    reader.knownHead = Math.max(reader.knownHead, marker ?? 0)
    return { ids, marker: isTagged ? marker : undefined, readEvents: () => eventsOf(transaction, marker!) }
  }

  async #commit<Request, Response>(
    rpc: Rpc<Request, Response>,
    requests = this.transaction.requests
  ): Promise<Response> {
    const call = await this.session.open(rpc, this.#signal)
    for (const request of requests) {
      const backpressure = call.drained()
      if (backpressure !== undefined) await backpressure
      call.writeEncoded(request)
    }
    // The server commits at the half-close, so a call that has already failed has stored nothing.
    const isCommitting = call.isOpen
    try {
      return await call.response()
    } catch (error) {
      throw isCommitting && isInconclusive(error) ? this.#unknown(error) : error
    }
  }

  /**
   * Finds out what became of an attempt, or makes one that succeeds. The key or the guard lets at most one of them be stored. A conflict
   * that the server reports proves nothing here, because it may be a conflict with an uncommitted attempt. Only the stored events decide.
   */
  async #settle(unknown: OutcomeUnknownError): Promise<Outcome> {
    const isUnsettled = (error: unknown) =>
      isTransient(error) || error instanceof ConflictError || error instanceof OutcomeUnknownError
    const outcome = await retrying(new TimedRetry(this.session, this.#signal, isUnsettled), async () => {
      if (this.#key !== undefined) return this.#resend()
      const finding = await this.#inspect()
      if (finding.is === 'absent') return this.#send()
      if (finding.is === 'stored') return this.#stored(finding.marker)
      return finding.is === 'conflicting' ? finding.error : unknown
    }).catch((error: unknown) => {
      throw error instanceof OutcomeUnknownError ? error : this.#unknown(error)
    })
    if (outcome instanceof Error) throw outcome
    return outcome
  }

  /** Repeats an attempt that has a key. Returns a conflict if no attempt can ever be stored. */
  async #resend(): Promise<Outcome | ConflictError> {
    try {
      return await this.#send()
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error
      // Unlike a sequence number, a condition fails only because of a stored event.
      if (this.transaction.isTagged || (await this.#inspect()).is === 'conflicting') return error
      throw error
    }
  }

  #inspect(): Promise<Finding> {
    const { guard, ids } = this.transaction
    return inspect(guard!, { reader: this.receipts.reader, ids, floor: this.#floor, signal: this.#signal })
  }

  #unknown(cause: unknown): OutcomeUnknownError {
    return new OutcomeUnknownError(
      `The events may or may not have been stored. Check for their ids before you append them again. Cause: ${reasonOf(cause)}`,
      { ids: this.transaction.ids, cause }
    )
  }
}

export function isInconclusive(error: unknown): boolean {
  if (!(error instanceof MyelinError)) return true
  return hasCode(error, ...INCONCLUSIVE_CODES)
}
