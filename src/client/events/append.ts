/** Sends an append, and settles it if its outcome is unknown (ADR 41). */
import { type Rpc, rpcs } from '../../wire/generated/rpcs.js'
import type { Appended } from '../api.js'
import { isTransient, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { ConflictError, hasCode, MyelinError, OutcomeUnknownError, reasonOf } from '../errors.js'
import { inspect } from './inspect.js'
import type { Reader } from './reader.js'
import type { Guard, Transaction } from './transaction.js'

/** The codes with which a call can end although its transaction is, or will be, committed. */
const INCONCLUSIVE_CODES = ['AXONIQ-0001', 'AXONIQ-1500', 'AXONIQ-3001', 'AXONIQ-9500', 'AXONIQ-10003']

export class Append {
  /** A position at or before the one that any attempt can get. */
  readonly #floor: number

  constructor(
    private readonly session: Session,
    private readonly reader: Reader,
    private readonly transaction: Transaction,
    private readonly signal: AbortSignal | undefined
  ) {
    this.#floor = reader.knownHead
  }

  async run(): Promise<Appended> {
    const { ids, guard } = this.transaction
    const isRefused = (error: unknown) => isTransient(error) && !(error instanceof OutcomeUnknownError)
    try {
      return {
        ids,
        marker: await retrying(new TimedRetry(this.session, this.signal, isRefused), () => this.#send())
      }
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError) || guard === undefined || this.signal?.aborted) throw error
      return { ids, marker: await this.#settle(guard, error) }
    }
  }

  /** Makes one attempt, and returns its marker. Any error but `OutcomeUnknownError` and AXONIQ-6101 means that it stored nothing. */
  async #send(): Promise<number | undefined> {
    if (!this.transaction.isTagged) return void (await this.#commit(rpcs.EventStore.AppendEvent))
    const { consistencyMarker } = await this.#commit(rpcs.DcbEventStore.Append)
    this.reader.knownHead = Math.max(this.reader.knownHead, consistencyMarker)
    return consistencyMarker
  }

  async #commit<Request, Response>(rpc: Rpc<Request, Response>): Promise<Response> {
    const call = await this.session.open(rpc, this.signal)
    for (const request of this.transaction.requests) {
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
   * Finds out what became of an attempt, or makes one that succeeds. The guard lets at most one of them be stored. A conflict that the
   * server reports proves nothing here, because it may be a conflict with an earlier attempt. Only the stored events decide.
   */
  async #settle(guard: Guard, unknown: OutcomeUnknownError): Promise<number | undefined> {
    const { reader, transaction, signal } = this
    const isUnsettled = (error: unknown) =>
      isTransient(error) || error instanceof ConflictError || error instanceof OutcomeUnknownError
    const finding = await retrying(new TimedRetry(this.session, signal, isUnsettled), async () => {
      const finding = await inspect(guard, { reader, ids: transaction.ids, floor: this.#floor, signal })
      return finding.is === 'absent' ? ({ is: 'stored', marker: await this.#send() } as const) : finding
    }).catch((error: unknown) => {
      throw error instanceof OutcomeUnknownError ? error : this.#unknown(error)
    })
    if (finding.is === 'stored') return finding.marker
    throw finding.is === 'conflicting' ? finding.error : unknown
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
  // Release 0.4 uses one code for a full disk, whether it prevented the write or interrupted it.
  if (error.code === 'AXONIQ-9100') return error.message.includes('outcome unknown')
  return hasCode(error, ...INCONCLUSIVE_CODES)
}
