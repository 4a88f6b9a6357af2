import { demand } from '../world/violation.js'
import type { LoggedValue, OperationRequest, Outcome } from './operation.js'

export interface OperationRecord {
  readonly request: OperationRequest
  /** The longest log that any client had observed when the operation started. The operation must not see a shorter one. */
  readonly floor: number
  isDone: boolean
}

/**
 * Checks online that a history of appends, reads and scans is linearizable, at constant cost per operation. Values are unique, so the log
 * order is the linearization order. Call `logged` with the values as they are committed.
 */
export class HistoryChecker {
  #floor = 0
  #open = 0
  readonly #log: LoggedValue[] = []
  readonly #positions = new Map<number, number>()
  readonly #failed = new Set<number>()
  readonly #acknowledged = new Map<number, number>()
  readonly #nextSequence = new Map<number, number>()
  readonly counts = { ok: 0, fail: 0, unknown: 0, reads: 0, scans: 0 }

  /** Number of operations that have not completed. */
  get open(): number {
    return this.#open
  }

  get logLength(): number {
    return this.#log.length
  }

  get acknowledged(): number {
    return this.#floor
  }

  /** Returns the position of a value in the log, or undefined if it has not been committed. */
  positionOf(value: number): number | undefined {
    return this.#positions.get(value)
  }

  /** Adds committed values to the log. */
  logged(values: readonly LoggedValue[]): void {
    for (const logged of values) {
      const { value, aggregate, sequence } = logged
      demand(!this.#positions.has(value), 'appended once', () => `value ${value} appears in the log twice`)
      demand(!this.#failed.has(value), 'appended once', () => `value ${value} was rejected but is in the log`)
      const next = this.#nextSequence.get(aggregate) ?? 0
      demand(
        sequence === next,
        'gapless sequence numbers',
        () => `aggregate ${aggregate} continues with sequence number ${sequence}, expected ${next}`
      )
      this.#nextSequence.set(aggregate, next + 1)
      this.#positions.set(value, this.#log.length)
      this.#log.push(logged)
    }
  }

  invoke(request: OperationRequest): OperationRecord {
    this.#open++
    return { request, floor: this.#floor, isDone: false }
  }

  complete(record: OperationRecord, outcome: Outcome): void {
    if (record.isDone) return
    record.isDone = true
    this.#open--
    this.counts[outcome.kind]++
    if (outcome.kind === 'fail') this.#completeFailed(record)
    else if (outcome.kind === 'ok') this.#completeOk(record, outcome)
  }

  /** Checks at the end of the run that every acknowledged value is in the log at its acknowledged position. */
  finish(): void {
    for (const [value, token] of this.#acknowledged) {
      const position = this.#positions.get(value)
      demand(
        position === token,
        'appended once',
        () => `value ${value} was acknowledged at position ${token} but is at position ${position}`
      )
    }
  }

  #completeFailed({ request }: OperationRecord): void {
    if (request.kind !== 'append') return
    for (const value of request.values) {
      this.#failed.add(value)
      demand(
        !this.#positions.has(value),
        'appended once',
        () => `value ${value} was rejected but is in the log`
      )
    }
  }

  #completeOk(
    record: OperationRecord,
    { token, values }: { token: number; values?: readonly number[] }
  ): void {
    const { request, floor } = record
    if (request.kind === 'append') this.#checkAppend(request.values, token, floor)
    else if (request.kind === 'read') this.#checkRead(token, floor)
    else this.#checkScan(request.from, values ?? [], floor)
  }

  /** An operation that was acknowledged before another one started must precede it in the log. */
  #checkAppend(values: readonly number[], token: number, floor: number): void {
    demand(
      token >= floor,
      'linearizable appends',
      () => `an append got token ${token}, but the log already had ${floor} values when it started`
    )
    values.forEach((value, i) => {
      const position = this.#positions.get(value)
      demand(
        position === token + i,
        'token matches position',
        () => `value ${value} was acknowledged at position ${token + i} but is at position ${position}`
      )
      this.#acknowledged.set(value, token + i)
    })
    this.#floor = Math.max(this.#floor, token + values.length)
  }

  #checkRead(length: number, floor: number): void {
    this.counts.reads++
    demand(
      length >= floor,
      'linearizable reads',
      () => `a read saw ${length} values, but the log already had ${floor} when it started`
    )
    demand(
      length <= this.#log.length,
      'linearizable reads',
      () => `a read saw ${length} values, but the log has only ${this.#log.length}`
    )
    this.#floor = Math.max(this.#floor, length)
  }

  #checkScan(from: number, values: readonly number[], floor: number): void {
    this.counts.scans++
    values.forEach((value, i) => {
      const position = this.#positions.get(value)
      demand(
        position === from + i,
        'gapless scans',
        () =>
          `a scan from ${from} returned value ${value} at position ${from + i}, but it belongs at position ${position}`
      )
    })
    const end = from + values.length
    demand(
      end >= floor,
      'linearizable reads',
      () => `a scan ended at position ${end}, but the log already had ${floor} values when it started`
    )
    this.#floor = Math.max(this.#floor, end)
  }
}
