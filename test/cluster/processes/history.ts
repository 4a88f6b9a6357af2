import { HistoryChecker, type OperationRecord } from '../../simulation/history/checker.js'
import type { LoggedValue, OperationRequest } from '../../simulation/history/operation.js'
import { demand } from '../../simulation/world/violation.js'

export type Outcome =
  | { readonly kind: 'ok'; readonly length?: number }
  | { readonly kind: 'fail' }
  | { readonly kind: 'unknown' }

export interface Invocation {
  readonly request: OperationRequest
  readonly position: number
}

/** Values that a stream delivered without a read barrier. The stream may lag, but must match a contiguous range of the log. */
interface StreamedRange {
  readonly from: number
  readonly values: readonly number[]
}

type Step =
  | { readonly kind: 'invoked'; readonly invocation: Invocation }
  | { readonly kind: 'ended'; readonly invocation: Invocation; readonly outcome: Outcome }

/** The requests and responses of all clients in this process, in real-time order. */
export class History {
  readonly #steps: Step[] = []
  readonly #streamedRanges: StreamedRange[] = []
  readonly counts = { ok: 0, fail: 0, unknown: 0 }

  get length(): number {
    return this.#steps.length
  }

  invoke(request: OperationRequest): Invocation {
    const invocation = { request, position: this.#steps.length }
    this.#steps.push({ kind: 'invoked', invocation })
    return invocation
  }

  end(invocation: Invocation, outcome: Outcome): void {
    this.counts[outcome.kind]++
    this.#steps.push({ kind: 'ended', invocation, outcome })
  }

  streamed(range: StreamedRange): void {
    this.#streamedRanges.push(range)
  }

  /**
   * Checks the history against the final log of the replicas, and throws at the first violation. The log provides the total order, so
   * checking takes constant time per operation.
   */
  check(log: readonly LoggedValue[]): HistoryChecker {
    const checker = new HistoryChecker()
    checker.logged(log)
    const positions = new Map(log.map(({ value }, position) => [value, position]))
    const known = knownLengths(this.#steps, log)
    const records = new Map<Invocation, OperationRecord>()
    this.#steps.forEach((step, at) => {
      if (step.kind === 'invoked') records.set(step.invocation, checker.invoke(step.invocation.request))
      else checkEnd(step, { at, checker, positions, known, record: records.get(step.invocation)! })
    })
    checker.finish()
    for (const range of this.#streamedRanges) checkStreamedRange(range, positions)
    return checker
  }
}

interface CheckContext {
  readonly at: number
  readonly checker: HistoryChecker
  readonly positions: ReadonlyMap<number, number>
  /** The maximum possible length of the log at each step. */
  readonly known: readonly number[]
  readonly record: OperationRecord
}

function checkEnd({ invocation, outcome }: Step & { kind: 'ended' }, context: CheckContext): void {
  const { at, checker, positions, known, record } = context
  const { request } = invocation
  if (outcome.kind !== 'ok') checker.complete(record, outcome)
  else if (request.kind === 'append') {
    const token = positions.get(request.values[0]!)
    demand(
      token !== undefined,
      'appended once',
      () => `value ${request.values[0]} was acknowledged but is missing`
    )
    checker.complete(record, { kind: 'ok', token })
  } else {
    const length = outcome.length!
    demand(
      length <= known[at]!,
      'linearizable reads',
      () => `a read saw ${length} values, but at most ${known[at]} had been requested`
    )
    checker.complete(record, { kind: 'ok', token: length })
  }
}

/** Returns the maximum possible length of the log at each step. The log cannot contain a value before its append was requested. */
function knownLengths(steps: readonly Step[], log: readonly LoggedValue[]): number[] {
  const requestedAt = new Map<number, number>()
  steps.forEach(({ kind, invocation: { request } }, at) => {
    if (kind === 'invoked' && request.kind === 'append')
      for (const value of request.values) requestedAt.set(value, at)
  })
  let length = 0
  return steps.map((_, at) => {
    while (length < log.length && (requestedAt.get(log[length]!.value) ?? Number.POSITIVE_INFINITY) <= at)
      length++
    return length
  })
}

function checkStreamedRange({ from, values }: StreamedRange, positions: ReadonlyMap<number, number>): void {
  values.forEach((value, i) => {
    const position = positions.get(value)
    demand(
      position === from + i,
      'gapless scans',
      () => `a stream from ${from} had value ${value} at token ${from + i}, but the log has it at ${position}`
    )
  })
}
