import { HistoryChecker, type OperationRecord } from '../../simulation/history/checker.js'
import type { AppendOperation, LoggedValue, ReadOperation } from '../../simulation/history/operation.js'
import { demand } from '../../simulation/world/violation.js'

/** An event matches if it has all the tags of at least one criterion. */
type Criteria = readonly (readonly string[])[]

interface AppendDetails {
  /** The idempotency key. */
  readonly key?: string
  /** The byte that fills the payload of each event. A repeat must have the same. */
  readonly payload?: number
  /** The size of each payload. Defaults to 100. */
  readonly payloadBytes?: number
}

/** An append to a DCB context. With criteria, it has the condition that no event at or after position `from` matches them. */
interface TaggedAppend {
  readonly kind: 'appendTagged'
  readonly values: readonly number[]
  /** The tags of each event. */
  readonly tags: readonly string[]
  readonly criteria?: Criteria
  readonly from?: number
}

export type Append = (AppendOperation | TaggedAppend) & AppendDetails

/** A `read` asks for the length of the log, which is the last token plus one. */
export type Request =
  | Append
  | ReadOperation
  | { readonly kind: 'readAggregate'; readonly aggregate: number }
  | { readonly kind: 'source'; readonly criteria: Criteria; readonly from: number }

/** What the response contained. */
export interface Success {
  readonly kind: 'ok'
  /** The position of an append's first event. */
  readonly token?: number
  /** Whether an earlier append with the same key has stored the events. */
  readonly isRepeat?: boolean
  /** The length of the log, or the consistency marker of a source. */
  readonly length?: number
  /** The events that were read. */
  readonly values?: readonly number[]
  /** Their sequence numbers in an aggregate, or their positions in a source. */
  readonly numbers?: readonly number[]
}

/** After `fail`, the request will never take effect. After `unknown`, it may have, or may do so at any later time. */
export type Outcome =
  | Success
  | { readonly kind: 'fail'; readonly code?: string; readonly reason?: 'conflict' | 'keyReused' }
  | { readonly kind: 'unknown'; readonly code?: string }

export interface Operation {
  readonly client: number
  /** The name of the node that was called, if the caller has chosen one. */
  readonly node: string | undefined
  /** The times of the call and the response, in nanoseconds since the start of this process. They increase strictly. */
  readonly callNs: number
  returnNs: number
  readonly request: Request
  outcome: Outcome
}

export function isAppend(request: Request): request is Append {
  return request.kind === 'append' || request.kind === 'appendTagged'
}

/** Values that a stream delivered without a read barrier. The stream may lag, but must match a contiguous range of the log. */
interface StreamedRange {
  readonly from: number
  readonly values: readonly number[]
}

interface Step {
  readonly kind: 'invoked' | 'ended'
  readonly operation: Operation
}

/** The requests and responses of all clients of one context in this process. */
export class History {
  /** In real-time order. */
  readonly #steps: Step[] = []
  readonly #streamedRanges: StreamedRange[] = []
  #lastNs = 0

  /** In the order of their calls. */
  get operations(): Operation[] {
    return this.#steps.filter(({ kind }) => kind === 'invoked').map(({ operation }) => operation)
  }

  invoke(request: Request, client = 0, node?: string): Operation {
    const callNs = this.#nowNs()
    const operation: Operation = {
      client,
      node,
      callNs,
      returnNs: callNs,
      request,
      outcome: { kind: 'unknown' }
    }
    this.#steps.push({ kind: 'invoked', operation })
    return operation
  }

  end(operation: Operation, outcome: Outcome): void {
    operation.returnNs = this.#nowNs()
    operation.outcome = outcome
    this.#steps.push({ kind: 'ended', operation })
  }

  streamed(range: StreamedRange): void {
    this.#streamedRanges.push(range)
  }

  /**
   * Checks the classic appends, the reads of the length and the streams against the final log of the replicas, and throws at the first
   * violation. The log provides the total order, so checking takes constant time per operation. `porcupine/` checks all kinds of requests,
   * but needs Go, and clients that pause now and then.
   */
  check(log: readonly LoggedValue[]): HistoryChecker {
    const checker = new HistoryChecker()
    checker.logged(log)
    const positions = new Map(log.map(({ value }, position) => [value, position]))
    const known = knownLengths(this.#steps, log)
    const records = new Map<Operation, OperationRecord>()
    this.#steps.forEach(({ kind, operation }, at) => {
      const { request } = operation
      if (request.kind !== 'append' && request.kind !== 'read') return
      if (kind === 'invoked') records.set(operation, checker.invoke(request))
      else checkEnd(operation, { at, checker, positions, known, record: records.get(operation)! })
    })
    checker.finish()
    this.checkStreams(log)
    return checker
  }

  /** Throws unless each stream has delivered a contiguous range of the log. */
  checkStreams(log: readonly LoggedValue[]): void {
    const positions = new Map(log.map(({ value }, position) => [value, position]))
    for (const range of this.#streamedRanges) checkStreamedRange(range, positions)
  }

  #nowNs(): number {
    this.#lastNs = Math.max(this.#lastNs + 1, Math.round(performance.now() * 1e6))
    return this.#lastNs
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

function checkEnd({ request, outcome }: Operation, context: CheckContext): void {
  const { at, checker, positions, known, record } = context
  if (outcome.kind !== 'ok') checker.complete(record, outcome)
  // A repeat stores none of its own values.
  else if (outcome.isRepeat === true) checker.complete(record, { kind: 'fail' })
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
  steps.forEach(({ kind, operation: { request } }, at) => {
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
