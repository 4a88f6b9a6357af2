import type { Reservation } from '../../../kernel/index.js'
import { admit, readAggregateKey, ServerError } from '../../../wire/index.js'
import { checkTransactionSize } from '../../core/append/append-limits.js'
import { encodeAggregateApiEvent } from '../../core/append/stored-event.js'
import type { TransactionScan } from '../../core/append/transaction-scan.js'
import { type ApiServices, type AppendResult, type Propose, throwIfServerError } from '../../core/feature.js'
import { type MapKey, mapKey } from '../../core/index/map-key.js'
import { appendSlicer, passCost, type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import {
  AnyTagCondition,
  type AppendCondition,
  type ConditionCheckProgress
} from '../../core/tags/criteria.js'
import { AGGREGATE_TAG_KEY } from '../../core/tags/terms.js'
import type { AggregateState } from './aggregate-state.js'
import { invalidSequenceError } from './sequence-reserver.js'
import { distinctTypes, TaggedAggregate } from './tagged-aggregate.js'

/** Estimated memory of the objects for one converted event, and for one criterion of the condition, with the garbage that they leave. */
const EVENT_OBJECTS_BYTES = 512
const CRITERION_OBJECTS_BYTES = 768
/** The tag of a criterion is copied into its term, its encoded form, the whole condition and the log entry. */
const TAG_COPIES = 4
/** Bounds the time for building an aggregate's search criteria, which happens without yielding. An aggregate normally has one type. */
const TYPES_PER_AGGREGATE_MAX = 16

/** The conditional append that the DCB feature provides. */
export interface ConditionalAppender {
  /** Stores the events, or returns the token of a conflicting event. The caller has already checked the condition up to `since`. */
  append(
    request: {
      condition: AppendCondition | undefined
      events: Buffer[]
      interceptedBy: string | undefined
      propose?: Propose | undefined
    },
    slicer: TimeSlicer,
    since?: ConditionCheckProgress
  ): Promise<AppendResult | { readonly conflict: number }>
  readonly conflicts: { record(token: number, marker: number): void }
}

interface DcbAggregateAppendDeps {
  readonly store: Pick<ApiServices, 'limits' | 'caughtUp' | 'options'>
  readonly state: LiveState<AggregateState>
  readonly appends: ConditionalAppender
  readonly memory: Reservation | undefined
}

interface CheckPassed {
  readonly checked: ConditionCheckProgress
  readonly condition: AppendCondition | undefined
}

interface CheckFailed {
  readonly refusal: ServerError
  readonly conflict?: { readonly token: number; readonly marker: number }
}

/**
 * Executes one EventStore.AppendEvent call in a DCB context, using optimistic concurrency control. The append fails if an aggregate's first
 * new sequence number is not higher than all its existing ones. This class first checks each aggregate up to the current head. It then
 * appends with a single condition, which fails if any of the aggregates has received an event since that check.
 */
export class DcbAggregateAppend {
  /** The aggregate types that the transaction declares, by aggregate id. */
  readonly #types = new Map<MapKey, Buffer[]>()
  /** Slices the work that grows with the transaction. The constructor's `slicer` is for searches. */
  readonly #work: TimeSlicer
  readonly #eventBytes: number
  /** The memory that has been charged for the condition. A repeated check reuses it. */
  #conditionMemoryBytes = 0

  constructor(
    private readonly deps: DcbAggregateAppendDeps,
    private readonly transaction: {
      readonly events: readonly Buffer[]
      readonly scan: TransactionScan
      readonly interceptedBy: string | undefined
      readonly propose: Propose | undefined
    },
    private readonly slicer: TimeSlicer
  ) {
    this.#work = appendSlicer(deps.store.options.clock)
    this.#eventBytes = transaction.events.reduce((sum, event) => sum + event.length, 0)
  }

  /** Appends the events and returns the consistency marker (the token after the last event). Rejects with AXONIQ-2000 on a conflict. */
  async run(): Promise<number> {
    const { appends } = this.deps
    const { events, scan, interceptedBy, propose } = this.transaction
    this.#admit(this.#eventBytes + events.length * EVENT_OBJECTS_BYTES)
    const stored: Buffer[] = []
    for (const [i, event] of events.entries()) {
      if (this.#work.spend(passCost(2, event.length))) await this.#work.yield()
      stored.push(encodeAggregateApiEvent(event))
      const id = scan.aggregateIds[i]
      if (id !== undefined) this.#declareType(id, readAggregateKey(event)!.type)
    }
    const { checked, condition } = await this.#check()
    this.#checkSize(condition?.bytes.length ?? 0)
    const outcome = await appends.append(
      { condition, events: stored, interceptedBy, propose },
      this.slicer,
      checked
    )
    if (!('conflict' in outcome)) return outcome.firstToken + outcome.count
    // The conflicting event has been applied by now. Check again to get an error that names the affected aggregate.
    await this.#check()
    throw new ServerError(
      'AXONIQ-2000',
      `Invalid sequence number: event ${outcome.conflict} was added to the aggregate during the append. Reload the aggregate`
    )
  }

  #admit(bytes: number): void {
    if (this.deps.memory !== undefined) admit(this.deps.memory, bytes)
  }

  #checkSize(conditionBytes: number): void {
    const { events } = this.transaction
    throwIfServerError(
      checkTransactionSize(events.length, this.#eventBytes + conditionBytes, this.deps.store.limits)
    )
  }

  /**
   * Charges the memory of the condition built so far. Checks the transaction size first, so that an oversized append fails with AXONIQ-2001
   * rather than with AXONIQ-1900, which tells the client to retry.
   */
  #admitCondition(criteria: number, tagBytes: number): void {
    this.#checkSize(tagBytes)
    const memoryBytes = criteria * CRITERION_OBJECTS_BYTES + TAG_COPIES * tagBytes
    if (memoryBytes <= this.#conditionMemoryBytes) return
    this.#admit(memoryBytes - this.#conditionMemoryBytes)
    this.#conditionMemoryBytes = memoryBytes
  }

  #declareType(aggregateId: string, type: Buffer): void {
    const types = this.#types.get(mapKey(aggregateId))
    if (types === undefined) this.#types.set(mapKey(aggregateId), [type])
    else if (!types.some(known => known.equals(type)) && types.push(type) > TYPES_PER_AGGREGATE_MAX)
      throw new ServerError(
        'AXONIQ-2001',
        `An append may use at most ${TYPES_PER_AGGREGATE_MAX} types for one aggregate, and ${aggregateId.slice(0, 100)} exceeds that. Give all its events the same aggregate type`
      )
  }

  async #check(): Promise<CheckPassed> {
    const { store, appends } = this.deps
    let outcome = await this.deps.state.read(state => this.#checkAll(state))
    if ('refusal' in outcome) {
      // A new leader may not yet have applied the events that the client read from another node.
      await store.caughtUp()
      outcome = await this.deps.state.read(state => this.#checkAll(state))
    }
    if (!('refusal' in outcome)) return outcome
    if (outcome.conflict) appends.conflicts.record(outcome.conflict.token, outcome.conflict.marker)
    throw outcome.refusal
  }

  async #checkAll(state: AggregateState): Promise<CheckPassed | CheckFailed> {
    const checked = state.deps.dcb.position
    const condition = new AnyTagCondition()
    let criteria = 0
    let tagBytes = 0
    let from = checked.head
    for (const [aggregateId, { first }] of this.transaction.scan.ranges) {
      const aggregate = new TaggedAggregate(state, aggregateId, this.slicer)
      const declared = first === 0 ? [] : await aggregate.declaredTypes()
      const types = distinctTypes([...declared, ...this.#types.get(mapKey(aggregateId))!])
      const failure =
        (await checkSequence(aggregate, types, first)) ??
        (first > 0 && declared.length === 0 ? await checkType(aggregate, types, first) : undefined)
      if (failure !== undefined) return failure
      for (const key of [AGGREGATE_TAG_KEY, ...types]) {
        tagBytes += key.length + aggregate.id.length
        this.#admitCondition(++criteria, tagBytes)
        condition.add(key, aggregate.id)
        if (this.#work.spend(WorkCost.key + key.length + aggregate.id.length)) await this.#work.yield()
      }
      from = Math.min(from, Math.max(first, aggregate.start))
    }
    return { checked, condition: condition.finish(from) }
  }
}

async function checkSequence(
  aggregate: TaggedAggregate,
  types: readonly Buffer[],
  first: number
): Promise<CheckFailed | undefined> {
  const { start, head, id } = aggregate
  const refusal = (highest: number) =>
    invalidSequenceError({ aggregateId: id.toString(), expected: highest + 1, actual: first })
  // Reject a sequence number beyond the head, because two appends with that number could both pass the check. Always allow 1, because Axon
  // Framework 5.0.0 starts at 1 even in an empty context (AxonFramework#4437).
  if (first > Math.max(1, head)) return { refusal: refusal(await aggregate.highestSequence()) }
  const token = await aggregate.lastToken(types, first)
  if (token !== undefined) return { refusal: refusal(token), conflict: { token, marker: first } }
  const highest = first < start ? await aggregate.highestClassicSequence() : -1
  return first > highest ? undefined : { refusal: refusal(highest) }
}

/**
 * Validates the type when an append declares an aggregate's type for the first time. From then on, only tags with the type as their key
 * identify the aggregate. If the existing events are tagged only with other keys, they would silently disappear from the aggregate.
 */
async function checkType(
  aggregate: TaggedAggregate,
  types: readonly Buffer[],
  first: number
): Promise<CheckFailed | undefined> {
  const { start, head, id } = aggregate
  if ((await aggregate.hasTagged(types, start, head)) || !(await aggregate.has(first - 1))) return undefined
  const [key] = await aggregate.types()
  // Retention has deleted the events that the client read.
  if (key === undefined) return undefined
  const message = `The events of aggregate ${id} have the tag ${key}=${id}, but this append declares the type ${types[0]}. The aggregate type must match the tag key`
  return { refusal: new ServerError('AXONIQ-2000', message) }
}
