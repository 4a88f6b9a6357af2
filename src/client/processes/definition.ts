/** Definitions of processes. A process is a subscription whose handlers are steps (ADR 77). */
import { checkDuration, checkFunction, checkName, checkObject, invalid } from '../check.js'
import { DEFAULT_RETRY, type RetryOptions, toRetryPolicy } from '../events/retry-policy.js'
import { type OneOrMore, withHandler } from '../model/handlers.js'
import type { State, States } from '../model/state.js'
import type {
  EventHandler,
  Processor,
  RunnableProcess,
  SubscriptionOptions
} from '../projections/definition.js'
import type { Awaitable, DataReadBy, Duration, EventReader, StoredEvent } from '../types.js'
import type { Actions } from './actions.js'
import { type CommandRecord, type DeadlineRecord, recordTypesOf } from './records.js'
import { applyDeadline, decide, dispatch, type Host, runEffect, type Step } from './steps.js'

const EFFECT_ATTEMPTS = 10
const TIMER_MS_MAX = 2 ** 31 - 1

export interface ProcessOptions<Tag extends string, Value>
  extends Pick<SubscriptionOptions, 'from' | 'segments' | 'retry'> {
  /** The key of the tag that identifies an entity. */
  readonly tag: Tag
  /** Returns the state of an entity, as a result of `defineState` does. */
  readonly state?: ((id: string) => State<Value>) | undefined
}

export interface StepContext<Value> {
  /** The entity's value of the tag. */
  readonly id: string
  /** Its present state, which includes the event and any later ones. */
  readonly state: Value
  readonly event: StoredEvent
  /** The name of the event's context. */
  readonly context: string
}

export interface EffectOptions<Data, Value> {
  /** Does the work, and returns its result, usually an event. **It can run twice**, so pass `idempotencyKey` on. `attempt` counts from 1. */
  run(
    data: Data,
    context: StepContext<Value> & {
      readonly idempotencyKey: string
      readonly attempt: number
      readonly signal: AbortSignal
    }
  ): Result
  /** Returns what to append instead, once `run` has thrown a `Rejection` or has used up its attempts. */
  failed(data: Data, context: StepContext<Value> & { readonly error: unknown }): Result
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
    handle: (data: DataReadBy<Reader>, context: StepContext<Value> & { readonly states: Values }) => Result
  ): Process<Tag, Value>
  /** Returns a definition in which an event requests a side effect. */
  effect<Reader extends Tagged<Tag>>(
    event: OneOrMore<Reader>,
    options: EffectOptions<DataReadBy<Reader>, Value>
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
  if (state !== undefined) checkFunction('state', state)
  toRetryPolicy(retry)
  const types = recordTypesOf(name)
  const onRecord = <Data extends { readonly id: string }>(
    type: string,
    run: (step: Step, data: Data) => Promise<void>
  ) => {
    // A record whose payload has been erased has nothing left to do.
    const handle = asHandler(name, tag, data => Object(data).id ?? [], run as never)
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

function define(
  name: string,
  options: AnyOptions,
  handlers: Processor['handlers'],
  effects: RunnableProcess['effects']
): unknown {
  const { tag, state, ...streamOptions } = options
  const stateOf = ({ entity }: Step) => (state === undefined ? {} : { 'myelin.state': state(entity.id) })
  const contextOf = ({ entity, event, context }: Step, values: Record<string, unknown>) => ({
    id: entity.id,
    state: values['myelin.state'],
    event,
    context
  })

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

  function on(
    events: OneOrMore<Tagged<string>>,
    ...functions: [Handler] | [(data: unknown) => object, Handler]
  ) {
    const [statesOf, handle] = functions.length === 2 ? functions : [() => ({}), functions[0]]
    checkFunction('states', statesOf)
    checkFunction('handle', handle)
    const added = withStep(events, (step, data) => {
      const states = statesOf(data) as Record<string, State>
      return decide(step, { ...states, ...stateOf(step) }, values => {
        const named = Object.fromEntries(Object.keys(states).map(key => [key, values[key]]))
        return handle(data, { ...contextOf(step, values), states: named })
      })
    })
    return define(name, options, added, effects)
  }

  function effect(events: OneOrMore<Tagged<string>>, effectOptions: EffectOptions<unknown, unknown>) {
    const {
      run,
      failed,
      retry,
      timeout = '30s'
    } = checkObject('options', effectOptions, ['run', 'failed', 'retry', 'timeout'])
    checkFunction('run', run)
    checkFunction('failed', failed)
    const timeoutMs = Math.min(checkDuration('timeout', timeout), TIMER_MS_MAX)
    const policy = toRetryPolicy(retry, { ...toRetryPolicy(options.retry), attempts: EFFECT_ATTEMPTS })
    const added = withStep(events, (step, data) =>
      runEffect(step, stateOf(step), {
        attempts: policy.attempts,
        timeoutMs,
        run: (values, call) => run(data, { ...contextOf(step, values), ...call }) as Awaitable<Actions>,
        failed: (values, error) => failed(data, { ...contextOf(step, values), error }) as Awaitable<Actions>
      })
    )
    // The step itself gives up on the effect. If it cannot store the outcome, it is repeated.
    const endless = { ...policy, attempts: DEFAULT_RETRY.attempts }
    const types = [...added.keys()].filter(type => !handlers.has(type))
    return define(name, options, added, new Map([...effects, ...types.map(type => [type, endless] as const)]))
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
