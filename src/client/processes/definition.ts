/** Definitions of processes. A process is a subscription whose handlers are steps (ADR 77). */
import { checkDuration, checkFunction, checkName, checkObject, invalid } from '../check.js'
import { type RetryOptions, toRetryPolicy } from '../events/retry-policy.js'
import { type OneOrMore, withHandler } from '../model/handlers.js'
import type { State, States } from '../model/state.js'
import type {
  EventHandler,
  Processor,
  RunnableProcess,
  SubscriptionOptions
} from '../projections/definition.js'
import type { Awaitable, Criterion, DataReadBy, Duration, EventReader, StoredEvent } from '../types.js'
import type { Actions } from './actions.js'
import { type CommandRecord, type DeadlineRecord, recordTypesOf } from './records.js'
import { applyDeadline, decide, dispatch, type Host, runEffect, type Step } from './steps.js'

const EFFECT_ATTEMPTS = 10
/** The name of the entity's state among those of a step. */
const STATE = 'myelin.state'
const TIMER_MS_MAX = 2 ** 31 - 1

export interface ProcessOptions<Tag extends string, Value>
  extends Pick<SubscriptionOptions, 'from' | 'segments' | 'retry'> {
  /** The key of the tag that identifies an entity. */
  readonly tag: Tag
  /** Returns the state of an entity, as a result of `defineState` does. */
  readonly state?: ((id: string) => State<Value>) | undefined
}

export interface StepContext<Value, Values = unknown> {
  /** The entity's value of the tag. */
  readonly id: string
  /** Its present state, which includes the event and any later ones. */
  readonly state: Value
  /** The values of the further states, if there are any. */
  readonly states: Values
  readonly event: StoredEvent
  /** The name of the event's context. */
  readonly context: string
}

export interface EffectOptions<Data, Value, Values = unknown> {
  /** Returns further states to read, such as that of another entity. */
  readonly states?: ((data: Data) => States<Values>) | undefined
  /**
   * Does the work, and returns its result, usually an event. **It can run twice**, so pass `idempotencyKey` on. `attempt` counts from 1.
   * `signal` is aborted after `timeout`, and when the client is closed.
   */
  run(
    data: Data,
    context: StepContext<Value, Values> & {
      readonly idempotencyKey: string
      readonly attempt: number
      readonly signal: AbortSignal
    }
  ): Result
  /** Returns what to append instead, once `run` has thrown a `Rejection` or has used up its attempts. */
  failed(data: Data, context: StepContext<Value, Values> & { readonly error: unknown }): Result
  /** Its delays default to those of the process. */
  readonly retry?: RetryOptions | undefined
  /** How long an attempt may take before it counts as failed. Defaults to 30 seconds. */
  readonly timeout?: Duration | undefined
}

// biome-ignore lint/suspicious/noConfusingVoidType: A function without a return statement must fit.
type Result = Awaitable<Actions | void>
type Tagged<Tag extends string> = EventReader & {
  readonly tags: ((data: never) => Record<Tag, unknown>) | undefined
}

/** A long-running process for each entity. */
export interface Process<Tag extends string, Value> extends RunnableProcess {
  /** Returns a definition that also decides about an event. The handler may be called again, so it must have no side effects. */
  on<Reader extends Tagged<Tag>>(
    event: OneOrMore<Reader>,
    handle: (data: DataReadBy<Reader>, context: StepContext<Value>) => Result
  ): Process<Tag, Value>
  /** Like that, but the decision also depends on further states, as in `decide`. */
  on<Reader extends Tagged<Tag>, Values>(
    event: OneOrMore<Reader>,
    states: (data: DataReadBy<Reader>) => States<Values>,
    handle: (data: DataReadBy<Reader>, context: StepContext<Value, Values>) => Result
  ): Process<Tag, Value>
  /** Returns a definition in which an event requests a side effect. */
  effect<Reader extends Tagged<Tag>, Values = unknown>(
    event: OneOrMore<Reader>,
    options: EffectOptions<DataReadBy<Reader>, Value, Values>
  ): Process<Tag, Value>
}

type AnyOptions = ProcessOptions<string, unknown>
type Handler = (data: unknown, context: object) => Awaitable<Actions>

/** Defines a process. Add its handlers with `on` and `effect`. It needs a DCB context. */
export function defineProcess<Tag extends string, Value = undefined>(
  name: string,
  options: ProcessOptions<Tag, Value>
): Process<Tag, Value> {
  checkName('name', name)
  const { tag, state, retry } = checkObject('options', options, ['tag', 'state', 'from', 'segments', 'retry'])
  checkName('tag', tag)
  if (state !== undefined) checkState(name, tag, checkFunction('state', state) as (id: string) => State)
  toRetryPolicy(retry)
  const types = recordTypesOf(name)
  const onRecord = <Data extends { readonly id: string }>(
    type: string,
    run: (step: Step, data: Data) => Promise<void>
  ) => {
    // A record whose payload has been erased has nothing left to do.
    const handle = asHandler(
      name,
      tag,
      data => Object(data).id ?? [],
      (step, data) => run(step, data as Data)
    )
    return [type, { event: { type, parse: ({ data }: { data: unknown }) => data }, handle }] as const
  }
  const handlers = new Map([
    onRecord<DeadlineRecord>(types.deadlineSet, applyDeadline),
    onRecord<DeadlineRecord>(types.deadlineCancelled, applyDeadline),
    onRecord<CommandRecord>(types.commandIssued, dispatch)
  ])
  return define(name, options, Object.assign(handlers, { missingType: 'any event' }), new Map()) as Process<
    Tag,
    Value
  >
}

export function isProcess(definition: unknown): definition is RunnableProcess {
  return Object(definition).effects !== undefined
}

/** A definition with another tag would take the id for that of another entity. A function of the application's own may translate it. */
function checkState(name: string, tag: string, state: (id: string) => State): void {
  const [criterion] = 'on' in state ? (state('').criteria as readonly Criterion[]) : []
  const [key = tag] = Object.keys(criterion?.tags ?? {})
  if (key !== tag)
    throw new TypeError(
      `${name} has the tag ${tag}, but its state has ${key}. Read another entity with the option states`
    )
}

function define(
  name: string,
  options: AnyOptions,
  handlers: Processor['handlers'],
  effects: RunnableProcess['effects']
): unknown {
  const { tag, state, ...streamOptions } = options

  function withStep(events: OneOrMore<Tagged<string>>, run: (step: Step, data: unknown) => Promise<void>) {
    const idsOf = (data: unknown, { type }: StoredEvent) => {
      const { tags } = added.get(type)!.event as Tagged<string>
      const ids = tags?.(data as never)[tag] as string | string[] | undefined
      if (ids === undefined) throw invalid(`The tag ${tag} of ${type}`, 'the id of an entity', ids)
      return ids
    }
    const added = withHandler(name, handlers, events, asHandler(name, tag, idsOf, run))
    return added
  }

  /** Returns the states of a step, and a function that turns their values into what the application's function receives. */
  function prepare(step: Step, named: object) {
    const { entity, event, context } = step
    const contextOf = (values: Record<string, unknown>) => {
      const states = Object.fromEntries(Object.keys(named).map(key => [key, values[key]]))
      return { id: entity.id, state: values[STATE], states, event, context }
    }
    return { states: { ...named, ...(state && { [STATE]: state(entity.id) }) }, contextOf }
  }

  function on(
    events: OneOrMore<Tagged<string>>,
    ...functions: [Handler] | [(data: unknown) => object, Handler]
  ) {
    const [statesOf, handle] = functions.length === 2 ? functions : [() => ({}), functions[0]]
    checkFunction('states', statesOf)
    checkFunction('handle', handle)
    const added = withStep(events, (step, data) => {
      const { states, contextOf } = prepare(step, statesOf(data))
      return decide(step, states, values => handle(data, contextOf(values)))
    })
    return define(name, options, added, effects)
  }

  function effect(events: OneOrMore<Tagged<string>>, given: EffectOptions<unknown, unknown, object>) {
    checkObject('options', given, ['states', 'run', 'failed', 'retry', 'timeout'])
    const { states: statesOf = () => ({}), run, failed, retry, timeout = '30s' } = given
    for (const [option, value] of Object.entries({ states: statesOf, run, failed }))
      checkFunction(option, value)
    const timeoutMs = Math.min(checkDuration('timeout', timeout), TIMER_MS_MAX)
    const policy = toRetryPolicy(retry, { ...toRetryPolicy(options.retry), attempts: EFFECT_ATTEMPTS })
    const added = withStep(events, (step, data) => {
      const { states, contextOf } = prepare(step, statesOf(data))
      return runEffect(step, states, {
        attempts: policy.attempts,
        timeoutMs,
        run: (values, call) => run(data, { ...contextOf(values), ...call }) as Awaitable<Actions>,
        failed: (values, error) => failed(data, { ...contextOf(values), error }) as Awaitable<Actions>
      })
    })
    const types = [...added.keys()].filter(type => !handlers.has(type))
    return define(name, options, added, new Map([...effects, ...types.map(type => [type, policy] as const)]))
  }

  return { name, options: { ...streamOptions, policy: { tag } }, handlers, effects, on, effect }
}

/** Returns a handler that takes a step for each entity of an event. */
function asHandler(
  process: string,
  tag: string,
  idsOf: (data: unknown, event: StoredEvent) => string | readonly string[],
  run: (step: Step, data: unknown) => Promise<void>
): EventHandler<unknown, unknown> {
  return async (data, info) => {
    const { event, context, signal, host } = info as typeof info & { readonly host: Host }
    for (const id of [idsOf(data, event)].flat())
      await run({ host, entity: { process, tag, id }, event, context, signal }, data)
  }
}
