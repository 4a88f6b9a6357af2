/**
 * Describes an application's messages to the compiler. It is not checked at run time. Each section is optional.
 *
 * ```ts
 * interface Courses {
 *   events: { Enrolled: { student: string } }
 *   tags: 'course' | 'student'
 *   commands: { Enrol(data: { student: string }): void }
 *   queries: { CountStudents(data: { course: string }): number }
 * }
 * ```
 */
export interface Schema {
  /** The data of each event type. */
  readonly events?: object
  /** The union of the tag keys. */
  readonly tags?: string
  /** The data and the result of each command type, as a function signature. */
  readonly commands?: object
  /** The data and the result of each query type, as a function signature. Updates have the type of the result. */
  readonly queries?: object
}

export type Awaitable<T> = T | PromiseLike<T>

type JsonValue =
  string | number | boolean | null | undefined | readonly JsonValue[] | { readonly [key: string]: JsonValue }
type LostInJson =
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | PromiseLike<unknown>
  | bigint
  | symbol
  | ((...args: never) => unknown)
/** What JSON makes of a type: a `Date` is a string, and a `Map` is impossible. */
type Json<T> = T extends JsonValue
  ? T
  : T extends { toJSON(): infer Converted }
    ? Converted
    : T extends LostInJson
      ? never
      : T extends object
        ? { [Key in keyof T]: Json<T[Key]> }
        : T
export type Payload<T> = T extends Uint8Array ? T : Json<T>

type Section<S, Name extends string, Untyped> = S extends Record<Name, infer T> ? T : Record<string, Untyped>
export type EventTypes<S> = Section<S, 'events', unknown>
export type CommandTypes<S> = Section<S, 'commands', (data: unknown) => unknown>
export type QueryTypes<S> = Section<S, 'queries', (data: unknown) => unknown>
export type EventType<S> = TypeIn<EventTypes<S>>
export type TypeIn<T> = keyof T & string
export type DataOf<F> = F extends (...data: infer Data) => unknown
  ? Data extends []
    ? undefined
    : Payload<Data[0]>
  : never
export type ResultOf<F> = F extends (...data: never) => infer Result ? Payload<Awaited<Result>> : never

/** Metadata of a message. An append with tags or a condition accepts only strings. */
export type Metadata = Readonly<Record<string, string | number | boolean | Uint8Array>>
/** Tags, such as `{ course: 'logic' }`. An array gives a key several values. */
export type Tags<S = Schema> = S extends { readonly tags: infer Key extends string }
  ? { readonly [Each in Key]?: string | readonly string[] }
  : Readonly<Record<string, string | readonly string[]>>

/** An event, a snapshot, a command or a query to send. `data` is sent unchanged if it is a `Uint8Array`, and otherwise as JSON. */
export type Message<Type extends string = string, Data = unknown> = {
  readonly type: Type
  /** The revision of the data's format. Defaults to `0.0.1`, but to none for snapshots, and for appends without tags or a condition. */
  readonly version?: string | undefined
  readonly metadata?: Metadata | undefined
  /** Must be unique. Defaults to a random UUID. */
  readonly id?: string | undefined
  /** Milliseconds since the Unix epoch. Defaults to now. */
  readonly timestamp?: number | undefined
} & (undefined extends Data ? { readonly data?: Data } : { readonly data: Data })

/** The result of a command or a query. Received messages have the same members. */
export interface Reply<Data = unknown> {
  readonly id: string
  readonly type: string
  readonly version: string
  /** The payload, parsed as JSON. It is `bytes` if the payload is not JSON, and undefined if it is empty. */
  readonly data: Data
  /** The payload as it was sent. */
  readonly bytes: Buffer
  readonly metadata: Metadata
}

/** A result of a subscription query. */
export interface Update<Data = unknown> extends Reply<Data> {
  /** Whether this is an initial result, which replaces everything before it. */
  readonly isInitial: boolean
}

export interface ReceivedMessage<Type extends string = string, Data = unknown> extends Reply<Data> {
  readonly type: Type
  /** Milliseconds since the Unix epoch, by the sender's clock. */
  readonly timestamp: number
}

/** An aggregate, and the sequence number of an event within it. */
export interface AggregatePosition {
  readonly type: string
  readonly id: string
  readonly sequence: number
}

type Sent<T> = { [Type in TypeIn<T>]: Message<Type, Payload<T[Type]>> }[TypeIn<T>]
type Received<T, Types extends TypeIn<T> = TypeIn<T>> = {
  [Type in Types]: ReceivedMessage<Type, Payload<T[Type]>>
}[Types]

/** An event to append. It may have tags, which need a DCB context, or belong to an aggregate, but not both. */
export type NewEvent<S = Schema> = Sent<EventTypes<S>> & {
  readonly tags?: Tags<S> | undefined
  readonly aggregate?: AggregatePosition | undefined
}

/** An event that was read by position. The protocol returns no tags, and no aggregate if the read has criteria. */
export type StoredEvent<S = Schema, Type extends EventType<S> = EventType<S>> = Received<
  EventTypes<S>,
  Type
> & {
  readonly position: number
  readonly aggregate?: AggregatePosition
}

/** An event that was read by aggregate. The protocol returns no position. */
export type AggregateEvent<S = Schema> = Received<EventTypes<S>> & {
  readonly aggregate: AggregatePosition
  readonly isSnapshot: false
}

/** The state of an aggregate after the event with the number `aggregate.sequence`. */
export interface Snapshot extends ReceivedMessage {
  readonly aggregate: AggregatePosition
  readonly isSnapshot: true
}

/** What states, projections and reads need from an event definition. */
export interface EventReader<Data = unknown, Type extends string = string> {
  readonly type: Type
  readonly version?: number
  /** The versions that `parse` accepts, if they may have other types. */
  readonly versions?: readonly {
    readonly type: string
    readonly version: number
    readonly upcast?: unknown
  }[]
  /** Returns the data of a stored event in the current version. Throws a `TypeError` if the event is newer, or does not match the schema. */
  parse(
    event: Pick<ReceivedMessage, 'id' | 'type' | 'version' | 'data'> & { readonly position?: number }
  ): Awaitable<Data>
}

// Conditions here spell out a small shape instead of `EventReader`. Otherwise the compiler finds two copies of the package incompatible.
/** The data that a definition reads. For a union of definitions, it is the union of their data. */
export type DataReadBy<Reader> = Reader extends { parse(event: never): infer Data } ? Awaited<Data> : never

/** An event that was selected by its definition. `type`, `version` and `data` are the current ones, and `bytes` is as stored. */
export type ParsedEvent<Reader> = Reader extends { readonly type: string }
  ? ReceivedMessage<Reader['type'], DataReadBy<Reader>> & { readonly position: number }
  : never

/** Matches the events that have all of the tags and any of the types. Either may be omitted, but neither may be empty or undefined. */
export type Criterion<S = Schema> =
  TypedCriterion<S, EventType<S> | EventReader> | { readonly types?: never; readonly tags: Tags<S> }

export interface TypedCriterion<S = Schema, Type = EventType<S>> {
  /** An event definition also matches the types that it had before. */
  readonly types: readonly Type[]
  readonly tags?: Tags<S>
}

/** Matches the events that match any criterion. The list must not be empty: only `'all'` matches every event. */
export type Criteria<S = Schema> = readonly Criterion<S>[] | 'all'

/** Lets an append succeed only if no event at or after the position `marker` matches the criteria. */
export interface Condition<S = Schema> {
  readonly criteria: Criteria<S>
  readonly marker: number
}

/** Milliseconds, or a number with a unit, such as `'15m'`. */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`

export interface Abortable {
  readonly signal?: AbortSignal | undefined
}

/** A source of time and timers. */
export interface Clock {
  /** Returns the wall-clock time in milliseconds since the Unix epoch. */
  now(): number
  /** Returns a monotonic time in milliseconds. */
  monotonicMs(): number
  after(delayMs: number, task: () => void): { cancel(): void }
}

/** Messages that are about to be checked and sent. Only an append has more than one. */
export interface Sending {
  readonly kind: 'append' | 'schedule' | 'command' | 'query'
  readonly messages: readonly Message[]
}

/** A message that is about to be handled. */
export interface Handling {
  readonly kind: 'command' | 'query' | 'event'
  readonly message: ReceivedMessage
  /** For an event, the name of the projection or the subscription. */
  readonly consumer?: string
}

/** Wraps what a client sends and handles. Each method calls `next` once and returns its result, or throws. A query is wrapped until its first result. */
export interface Middleware {
  /** `next` adds `metadata` to each message. It overrides the entries of earlier middleware, but not the message's own. */
  send?<Result>(
    sending: Sending,
    next: (metadata?: Readonly<Record<string, string>>) => Promise<Result>
  ): Promise<Result>
  handle?<Result>(handling: Handling, next: () => Promise<Result>): Promise<Result>
}

export interface ClientOptions {
  /** The name of the application, which all its instances share. A query goes to one instance of each. Defaults to `node`. */
  readonly name?: string | undefined
  /** Identifies this instance. Defaults to the name and a random suffix. */
  readonly clientId?: string | undefined
  /** How long an append, a read or a registration is retried after its first failure. Defaults to 20,000. */
  readonly retryTimeoutMs?: number | undefined
  /** How many commands, and how many queries, this client handles at a time. Defaults to 256. */
  readonly concurrency?: number | undefined
  /**
   * Keeps the events that decisions have read or appended, so that the next decision about the same states appends without reading. A stale
   * entity never decides anything, but erased data can stay in this process's memory for `maxAgeMs`, which defaults to 60,000.
   */
  readonly entityCache?: { readonly maxBytes: number; readonly maxAgeMs?: number | undefined } | undefined
  /** Receives the errors that the client recovers from by retrying, and the bugs of its handlers. Defaults to `process.emitWarning`. */
  readonly onError?: ((error: unknown) => void) | undefined
  /** Returns the text that the server receives for an error that a handler has thrown. Defaults to the error's message. */
  readonly describeError?: ((error: unknown) => string) | undefined
  /** Wraps what the client sends and handles, inside tracing and causation. The first is the outermost. */
  readonly middleware?: readonly Middleware[] | undefined
  /** Whether the messages that a handler sends get the metadata `causationId` and `correlationId`. Defaults to true. */
  readonly causation?: boolean | undefined
  /** Whether the client creates spans if an OpenTelemetry SDK is registered. Defaults to true. */
  readonly tracing?: boolean | undefined
  readonly clock?: Clock | undefined
  /** Returns a number from 0 up to but excluding 1, for jitter. */
  readonly random?: (() => number) | undefined
  /** Returns a unique message id. */
  readonly randomId?: (() => string) | undefined
}

/** `from`, `segments`, `policy` and `filter` define a new stream. An existing one refuses values that it has never had, with AXONIQ-2311. */
export interface SubscribeOptions<TagKey = string> extends Abortable {
  /** The first position, or `head` for new events only. Defaults to 0. */
  readonly from?: number | 'head' | undefined
  /** The number of segments, which are handled in parallel and divided among the subscribers. Defaults to 1. */
  readonly segments?: number | undefined
  /**
   * The sequencing policy, which keeps related events in one segment, such as `{ tag: 'order' }`. In a DCB context, several segments require
   * one. Defaults to `SequentialPerAggregatePolicy`.
   */
  readonly policy?:
    | { readonly tag: TagKey }
    | { readonly name: string; readonly parameters?: readonly string[] }
    | undefined
  /** A condition in the search language, such as `payloadType = "Enrolled"`. */
  readonly filter?: string | undefined
  /** Set it to false to let an existing stream ignore `from`, `segments`, `policy` and `filter`. */
  readonly strict?: boolean | undefined
  /** The maximum number of events per batch. Defaults to 100. */
  readonly batchSize?: number | undefined
  /**
   * Called each time that the handler has failed on a single event. Return true to park the event and continue with the next one. `attempts`
   * counts those failures since this client was assigned the segment. By default, nothing is parked.
   */
  readonly parkWhen?:
    | ((failure: {
        readonly event: StoredEvent
        readonly error: unknown
        readonly attempts: number
      }) => boolean)
    | undefined
}
