import type { Rpc } from '../wire/generated/rpcs.js'
import type { DefinedEvent, Versioned } from './model/event.js'
import type { States } from './model/state.js'
import type {
  Processor,
  ReachedOptions,
  RunnableProcess,
  RunningProcessor
} from './projections/definition.js'
import type {
  Abortable,
  AggregateEvent,
  AggregatePosition,
  Awaitable,
  CommandTypes,
  Condition,
  Criteria,
  DataOf,
  DataReadBy,
  Duration,
  EventReader,
  EventType,
  Message,
  NewEvent,
  ParsedEvent,
  Payload,
  QueryTypes,
  ReceivedMessage,
  Reply,
  ResultOf,
  Schema,
  Snapshot,
  StoredEvent,
  SubscribeOptions,
  Tags,
  TypedCriterion,
  TypeIn,
  Update
} from './types.js'

/** A client of one context. An iterable that it returns starts its call when iteration starts, and cancels it on `break`. */
export interface Client<S = Schema> {
  readonly events: Events<S>
  readonly commands: Commands<CommandTypes<S>>
  readonly queries: Queries<QueryTypes<S>>
  /**
   * Calls any rpc in `rpcs`, and yields its responses. Omitted fields of a request have their default values. The call is half-closed after
   * the last request, except that an array leaves a duplex rpc open. Nothing is retried once it has been sent.
   */
  call<Request, Response>(
    rpc: Rpc<Request, Response>,
    requests: Requests<Partial<NoInfer<Request>>>,
    options?: Abortable
  ): AsyncIterable<Response>
  /** Calls the rpc at a path, with messages that are already encoded. */
  call(path: string, requests: Requests<Uint8Array>, options?: Abortable): AsyncIterable<Buffer>
  /** Stops the handlers and subscriptions, waits up to five seconds for the work in progress, and then ends all calls. */
  close(): Promise<void>
}

export type Requests<Request> = readonly Request[] | AsyncIterable<Request>
/** Like a function that returns `void`, the handler of a command without a result may return anything. */
type AnyIfVoid<Result> = [Result] extends [Awaited<ReturnType<() => void>>] ? unknown : Result

/** An event that a definition has created, or a plain one. */
type Appendable<S> = DefinedEvent | NewEvent<S>

/** What a decision returns. Unless the client's schema lists the types, a plain event needs `tags`, so that a mistake does not pass for one. */
type Decision<S> =
  | readonly (
      | DefinedEvent
      | (S extends { readonly events: object } ? NewEvent<S> : NewEvent<S> & { readonly tags: object })
    )[]
  | readonly []

/** The events of a decision as they are stored. Their `data` is JSON, in which a date is a string. */
export type DecidedEvents<Events extends readonly unknown[]> = {
  readonly [Index in keyof Events]: DecidedEvent<Events[Index]>
}

type DecidedEvent<Event> = Event extends { readonly type: string }
  ? ReceivedMessage<Event['type'], Payload<DataIn<Event>>> & { readonly position: number }
  : never
type DataIn<Event> = Event extends { readonly definition: infer Reader }
  ? DataReadBy<Reader>
  : Event extends { readonly data?: infer Data }
    ? Data
    : undefined

type DefinedCriteria<S> = readonly TypedCriterion<S, EventReader>[]
type SelectedBy<Criteria extends DefinedCriteria<unknown>> = ParsedEvent<Criteria[number]['types'][number]>

/** What the rules of an application need from `Events`. In a test, `given` provides it without a server. */
export interface Decider<S = Schema> {
  /**
   * Reads the states, and appends the events that `decide` returns, unless an event that any of the states selects was stored meanwhile.
   * Then it starts over, so `decide` should have no side effects. It may return no events, or throw, usually a `Rejection`.
   */
  decide<Values, const Events extends Decision<S>, Result = undefined>(
    states: States<Values, S>,
    decide: (values: Values) => Awaitable<Events>,
    options?: DecideOptions<DecidedEvents<NoInfer<Events>>, Result>
  ): Promise<Decided<DecidedEvents<Events>, Result>>
  /** Returns the values of the states at one position, which includes all events that were acknowledged before the call. */
  load<Values>(states: States<Values, S>, options?: Abortable): Promise<Values>
}

export interface Events<S = Schema> extends Decider<S> {
  /**
   * Appends events atomically. Throws `ConflictError` if the condition or a sequence number fails. If the response is lost, the append is
   * settled without being stored twice. It throws `OutcomeUnknownError` if that is not possible within the retry timeout.
   */
  append(
    events: readonly Appendable<S>[],
    options: AppendOptions<S> & { readonly condition: Condition<S> }
  ): Promise<Appended & { readonly marker: number }>
  append(events: readonly Appendable<S>[], options?: AppendOptions<S>): Promise<Appended>
  /** Yields the matching events of a DCB context, including all that were acknowledged before the read started. */
  source<Type extends EventType<S>>(
    criteria: readonly TypedCriterion<S, Type>[],
    options?: ReadOptions
  ): Sourced<S, Type>
  /** With event definitions as `types`, it upcasts and validates the events. */
  source<Selected extends DefinedCriteria<S>>(
    criteria: Selected,
    options?: ReadOptions
  ): AsyncIterable<SelectedBy<Selected>> & Pick<Sourced, 'marker'>
  source(criteria: Criteria<S>, options?: ReadOptions): Sourced<S>
  /** Yields an aggregate's events in order. `from` is a sequence number. */
  aggregate(
    id: string,
    options?: ReadOptions & { readonly snapshot?: false }
  ): AsyncIterable<AggregateEvent<S>>
  /** Yields an aggregate's newest snapshot, if it has one, and then the events after it. */
  aggregate(
    id: string,
    options: Abortable & { readonly snapshot: boolean }
  ): AsyncIterable<AggregateEvent<S> | Snapshot>
  /** Stores the state that an aggregate has after the event with the number `aggregate.sequence`. */
  saveSnapshot(
    snapshot: Message & { readonly aggregate: AggregatePosition },
    options?: Abortable
  ): Promise<void>
  /**
   * Has the server append an event later, and returns its schedule token. A pending event with the same key is replaced atomically. If the
   * response is lost, an event that has a key and is not due within a minute is sent again. Any other throws `OutcomeUnknownError`.
   */
  schedule(event: Appendable<S>, options: ScheduleOptions): Promise<{ readonly token: string }>
  /** Cancels a scheduled event. Does nothing if it has been published, or does not exist. */
  cancelSchedule(
    which: { readonly key: string } | { readonly token: string },
    options?: Abortable
  ): Promise<void>
  /**
   * Permanently masks the `personal` fields of the stored and scheduled events with a tag, in all their versions, and appends `Erased`. It
   * is safe to repeat. `events` must cover every event with the tag; a type's name says that it has no personal fields, and a process covers
   * its own records. Nothing changes if a version is not covered (AXONIQ-2311), or if a schema refuses its masks (`TypeError`). Needs the role
   * ERASE, besides reading events.
   */
  erase(
    tag: { readonly [Key in keyof Tags<S>]?: string },
    events: readonly ((EventReader & Versioned) | RunnableProcess | string)[],
    options?: Abortable
  ): Promise<Erasure>
  /** Returns the position that the next event will have. */
  head(options?: Abortable): Promise<number>
  /**
   * Yields the stored events and then new ones, until the client is closed. It resumes after failures, without gaps or duplicates, and
   * throws AXONIQ-2020 if the context has been purged or replaced.
   */
  stream<Type extends EventType<S>>(
    options: Omit<StreamOptions<S>, 'criteria'> & { readonly criteria: readonly TypedCriterion<S, Type>[] }
  ): AsyncIterable<StoredEvent<S, Type>>
  /** With event definitions as `types`, it upcasts and validates the events. */
  stream<Selected extends DefinedCriteria<S>>(
    options: Omit<StreamOptions<S>, 'criteria'> & { readonly criteria: Selected }
  ): AsyncIterable<SelectedBy<Selected>>
  stream(options?: StreamOptions<S>): AsyncIterable<StoredEvent<S>>
  /**
   * Handles the events of a persistent stream, at least once each, and creates the stream if it does not exist. A batch is acknowledged
   * when `handle` returns, and repeated in halves if it throws, until the failing event is alone.
   * Resolves once the signal is aborted or the client is closed.
   */
  subscribe(name: string, handle: BatchHandler<S>, options?: SubscribeOptions<keyof Tags<S>>): Promise<void>
  /**
   * Runs a projection, a subscription or a process until it is stopped, the signal is aborted or the client is closed. Resolves once the server has
   * accepted it, without waiting for it to catch up. Later failures go to `onError`. A projection in memory also has its `state`.
   */
  start<Context>(
    definition: Processor<Context>,
    options?: Abortable
  ): Promise<RunningProcessor & (Context extends { readonly state: unknown } ? Context : unknown)>
  start(definition: RunnableProcess, options?: Abortable): Promise<RunningProcessor>
  /** Like `reached` of a running definition, for an instance that does not run it. */
  reached(definition: Processor | RunnableProcess, marker?: number, options?: ReachedOptions): Promise<void>
}

export interface AppendOptions<S = Schema> extends Abortable {
  readonly condition?: Condition<S> | undefined
  /** Identifies the request, in up to 255 characters. A repeat stores nothing and gets the first result, whatever its condition says. */
  readonly idempotencyKey?: string | undefined
}

/** `after` counts by the server's clock. `at` is a date, or milliseconds since the Unix epoch. `key` has at most 250 characters. */
export type ScheduleOptions = Abortable & { readonly key?: string | undefined } & (
    | { readonly after: Duration; readonly at?: undefined }
    | { readonly at: Date | number; readonly after?: undefined }
  )

export interface Appended {
  readonly ids: readonly string[]
  /** The position after the last event. Only an append with tags or a condition has one. */
  readonly marker: number | undefined
  /** Set if an earlier attempt with the same `idempotencyKey` has stored the events. `ids` is then empty if they cannot be read. */
  readonly isRepeat?: true
}

export interface Decided<Events = readonly StoredEvent[], Result = unknown> extends Appended {
  readonly marker: number
  /** The stored events, which for a repeat are those of the first request. Not enumerable, so a response that contains this object lacks them. */
  readonly events: Events
  /** What the option `result` has returned. */
  readonly result: Result
}

export interface DecideOptions<Events = readonly StoredEvent[], Result = unknown> extends Abortable {
  /** Computes the result from the stored events, so that a repeat gets the same one. If it throws, they are stored nevertheless. */
  readonly result?: ((events: Events) => Result) | undefined
  /** The number of conflicts after which `ConflictError` is thrown. Defaults to 10. */
  readonly attempts?: number | undefined
  /** Identifies the request. Once it has stored events, a repeat gets the first result instead of deciding again. */
  readonly idempotencyKey?: string | undefined
}

export interface Erasure {
  /** The number of stored and scheduled events that this call has changed. */
  readonly count: number
  /** Pass it to `reached`, to wait until a projection has handled `Erased`. */
  readonly marker: number
  /** Describes the tags, undeclared fields and copies that may still hold an erased value. A repeat no longer knows the values. */
  readonly remaining: readonly string[]
}

export interface ReadOptions extends Abortable {
  /** Where to start, inclusive. Defaults to 0. */
  readonly from?: number | undefined
}

export interface Sourced<S = Schema, Type extends EventType<S> = EventType<S>>
  extends AsyncIterable<StoredEvent<S, Type>> {
  /** The marker for an append condition. Throws until all events have been read. */
  readonly marker: number
}

export interface StreamOptions<S = Schema> extends ReadOptions {
  /** The history that `onPosition` reported with the position in `from`. The stream throws AXONIQ-2020 if it has been replaced. */
  readonly history?: string | undefined
  /**
   * Receives the `from` and `history` with which to continue: when the loop has finished with an event, and when the stream has passed
   * events that do not match. The stream awaits its result.
   */
  readonly onPosition?: ((position: number, history: string) => unknown) | undefined
  /** Selects events. Needs a DCB context. */
  readonly criteria?: Criteria<S>
}

/**
 * Handles consecutive events of one segment. `signal` is aborted when the client has to give up the segment. Only a plugin gets `memory`,
 * through which it can count bytes toward the limits of its context until the handler returns.
 * `isRetry` marks a parked event, which arrives alone and out of order.
 */
export type BatchHandler<S = Schema> = (
  events: readonly (StoredEvent<S> & { readonly isReplay: boolean; readonly isRetry?: boolean })[],
  context: {
    readonly segment: number
    readonly signal: AbortSignal
    readonly memory?: { charge(bytes: number): void; release(bytes: number): void }
  }
) => unknown

export interface Commands<T = CommandTypes<Schema>> {
  /**
   * Sends a command to one handler. It is never sent twice: if the reply is lost, this throws `OutcomeUnknownError`. If an idempotency rule
   * names the command, it is safe to dispatch it again with the same `id` or key.
   */
  dispatch<Type extends TypeIn<T>>(
    command: Message<Type, DataOf<T[Type]>>,
    options?: DispatchOptions
  ): Promise<Reply<ResultOf<T[Type]>>>
  /** Registers the handler of a command type, and resolves once the server routes to it. It is registered again after each reconnect. */
  handle<Type extends TypeIn<T>>(
    type: Type,
    handler: Handler<Type, DataOf<T[Type]>, Awaitable<AnyIfVoid<ResultOf<T[Type]>>>>,
    options?: HandleOptions
  ): Promise<Registration>
}

export interface DispatchOptions extends Abortable {
  /** Commands with the same key go to the same instance. Defaults to the command's id. */
  readonly routingKey?: string | undefined
  /** Waiting commands with a higher priority are delivered first. Defaults to 0. */
  readonly priority?: number | undefined
}

/** Handles a command or a query. `signal` is aborted when the result can no longer reach the caller. */
export type Handler<Type extends string = string, Data = unknown, Result = unknown> = (
  message: ReceivedMessage<Type, Data>,
  context: { readonly signal: AbortSignal }
) => Result

export interface HandleOptions {
  /** Closes the registration. */
  readonly signal?: AbortSignal | undefined
  /** The `type` of the replies. Axon Framework 4 deserializes them to this class. Defaults to `java.lang.Object`. */
  readonly resultType?: string | undefined
}

export interface Registration {
  /** Unregisters the handler. The messages that it is handling still get their replies. */
  close(): Promise<void>
}

export interface Queries<T = QueryTypes<Schema>> {
  /** Yields the results of one instance of each application that handles the query. */
  query<Type extends TypeIn<T>>(
    query: Message<Type, DataOf<T[Type]>>,
    options?: QueryOptions & {
      /** Takes results only from the first handler that replies, and lifts the server's time limit. */
      readonly streaming?: boolean | undefined
    }
  ): AsyncIterable<Reply<ResultOf<T[Type]>>>
  /** Returns the first result of a query. Throws `HandlerError` if there is none. */
  first<Type extends TypeIn<T>>(
    query: Message<Type, DataOf<T[Type]>>,
    options?: QueryOptions
  ): Promise<Reply<ResultOf<T[Type]>>>
  /** Yields an initial result and then updates. If updates were lost, it continues with a new initial result. */
  subscribe<Type extends TypeIn<T>>(
    query: Message<Type, DataOf<T[Type]>>,
    options?: QueryOptions
  ): AsyncIterable<Update<ResultOf<T[Type]>>>
  /** Like `commands.handle`. A handler that returns an async iterable has many results, which are pulled as the caller reads them. */
  handle<Type extends TypeIn<T>>(
    type: Type,
    handler: Handler<Type, DataOf<T[Type]>, Awaitable<ResultOf<T[Type]> | AsyncIterable<ResultOf<T[Type]>>>>,
    options?: HandleOptions
  ): Promise<QueryRegistration<Type, DataOf<T[Type]>, ResultOf<T[Type]>>>
}

export interface QueryOptions extends Abortable {
  /** The Java class of the expected result, by which Axon Framework 4 selects its handler. Other handlers ignore it. */
  readonly resultType?: string | undefined
  /**
   * Waits only until the projection has handled the events before this position, such as the `marker` of an append, instead of all
   * acknowledged events. The query needs a consistency rule, which names the projection; without one it fails with AXONIQ-2001.
   */
  readonly position?: number | undefined
}

export interface QueryRegistration<Type extends string = string, Data = unknown, Result = unknown>
  extends Registration {
  /** Sends an update to the subscription queries that pass the filter. Await it to respect backpressure. */
  emit(update: Result, filter?: (query: ReceivedMessage<Type, Data>) => boolean): Promise<void>
  /** Ends the subscription queries that pass the filter. */
  complete(filter?: (query: ReceivedMessage<Type, Data>) => boolean): Promise<void>
}
