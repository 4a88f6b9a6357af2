import { extensionPoint } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { MetaDataText } from '../scan/meta-data-scan.js'
import type { ScannedCommand, ScannedQuery } from '../scan/request-scan.js'

/** A hook may be asynchronous. If it fails or misses its deadline, the call fails with AXONIQ-6100. Any other result is ignored. */
type Hook<Subject> = (subject: Subject, request: RequestScope) => unknown

/** The hooks of an interceptor. Each is optional, and one that is left out costs nothing. */
export interface Hooks {
  /** Edits the events of a transaction, or a snapshot, before they are stored. Runs on the leader. The write can still fail afterwards. */
  append?: Hook<readonly InterceptedEvent[]>
  /** Sees the result of all `append` hooks, and can still refuse the write. */
  beforeCommit?: Hook<readonly ReadonlyMessage<InterceptedEvent>[]>
  /** Runs once the write is durable, before the client is told. A failure is reported as AXONIQ-6101, and a crash skips the hook. */
  afterCommit?: Hook<readonly ReadonlyMessage<InterceptedEvent>[]>
  /** Edits a batch of events or snapshots on their way to a reader. The stored ones do not change. */
  read?: Hook<readonly InterceptedEvent[]>
  /** Edits a command, on the node that its sender is connected to. */
  command?: Hook<InterceptedCommand>
  /** Edits the response to a command, even if it is an error. */
  commandResponse?: Hook<InterceptedResponse>
  /** Edits a query. A subscription query passes when the client subscribes, and when it asks for the initial result. */
  query?: Hook<InterceptedQuery>
  /** Edits each response to a query, and the initial result and the updates of a subscription query. */
  queryResponse?: Hook<InterceptedResponse>
}

export type HookName = keyof Hooks

/** Hooks that apply to every context on this node. To require them on all nodes, activate them per context instead. */
export interface Interceptor extends Hooks {
  /** Identifies the interceptor in errors, logs and metrics. */
  readonly name: string
}

export const Interceptor = extensionPoint<Interceptor>('wire/Interceptor@2')

/** What all hooks of one call share: those of a request and its responses, those of one write, or those of one reader. */
export interface RequestScope {
  readonly context: string
  /** The caller's permissions. The caller's name is `rights.identity.name`. */
  readonly rights: CallRights
  /** True if a scheduled event or a replacement is intercepted again, because it is masked, or the plugins have changed since it was accepted. */
  readonly isRepeated: boolean
  /** Aborted when a hook misses its deadline. */
  readonly signal: AbortSignal
  /** Passes values between hooks. Use a symbol as the key, because all interceptors share the map. */
  readonly state: Map<unknown, unknown>
  /**
   * Registers a compensation for a write, command or query that fails. Compensations run in reverse order, and their errors are only
   * logged. After AXONIQ-10003 or a timeout, the request may still have taken effect.
   */
  onFailure(undo: (error: Error) => unknown): void
}

/** A message, including the changes made so far. `head`, `payload` and `metaData` are decoded lazily. */
export interface InterceptedMessage<Kind extends string = string, Head = unknown> {
  readonly kind: Kind
  readonly head: Head
  readonly payload: Payload
  readonly metaData: MetaDataText
  /** Adds or replaces a metadata entry, or removes it if `value` is undefined. */
  setMetaData(key: string, value: string | number | boolean | undefined): void
  /** Replaces the given fields of the payload. The type of an event that is appended through the DCB API cannot change. */
  setPayload(changes: Partial<Payload>): void
  /** Rejects the message by throwing an error that reports `reason` to the caller. Rejecting an event fails its whole transaction. */
  refuse(reason: string): never
}

export type ReadonlyMessage<Message> = Omit<Message, 'setMetaData' | 'setPayload'>

/**
 * A `replacement` belongs to a transformation. Like a `scheduled` event, it is intercepted when the client sends it, and again before it is
 * stored if a plugin has been activated or reconfigured since.
 */
export type EventKind = 'event' | 'snapshot' | 'scheduled' | 'replacement'

export interface InterceptedEvent extends InterceptedMessage<EventKind, InterceptedEventHead> {
  /** The tags of an event that is being appended through the DCB API, or that replaces such an event. Otherwise empty. */
  readonly tags: readonly { readonly key: string; readonly value: string }[]
}

export type InterceptedCommand = InterceptedMessage<'command', ScannedCommand>
export type InterceptedQuery = InterceptedMessage<'query' | 'subscription', ScannedQuery>
export type InterceptedResponse = InterceptedMessage<
  'response' | 'initialResult' | 'update',
  InterceptedResponseHead
>

export interface InterceptedEventHead {
  readonly messageIdentifier: string
  /** Empty if the event does not belong to an aggregate, or passes through the DCB API. */
  readonly aggregateType: string
  readonly aggregateIdentifier: string
  readonly sequenceNumber: number
  readonly timestampMs: number
}

export interface InterceptedResponseHead {
  readonly messageIdentifier: string
  /** Empty unless the response is an error. */
  readonly errorCode: string
}

/** A `SerializedObject` (common.proto). All fields are empty if the message has no payload. */
export interface Payload {
  readonly type: string
  readonly revision: string
  readonly data: Buffer
}
