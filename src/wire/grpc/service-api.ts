import { extensionPoint, type Reservation, token } from '../../kernel/index.js'
import type { AuditDetails } from '../access/audit.js'
import type { CallRights } from '../access/call-rights.js'
import type { Operation } from '../access/operation.js'
import type { ServerError } from '../server-error.js'
import type { CallRoute } from './route-resolver.js'

/** The request headers of a call. */
export interface CallMetadata {
  /** Returns the first value of an ASCII header. `name` must be lowercase. */
  get(name: string): string | undefined
}

/**
 * A gRPC call as a service sees it, independent of the HTTP/2 implementation. Each message is one encoded protobuf message, without the
 * five-byte gRPC prefix.
 */
export interface ServerCall {
  readonly path: string
  readonly metadata: CallMetadata
  /** The value of the `axoniq-context` or `context` header, or `default`. The context is known to exist, unless `anyContext` is set. */
  readonly context: string
  /** The caller's permissions, which are preserved when the call is forwarded. Unrestricted if access control is disabled. */
  readonly rights: CallRights
  /** The caller's address and port, which identify its connection. For a forwarded call, the name of the forwarding node. */
  readonly peer: string
  /**
   * The memory that this call holds. The transport charges incomplete and unsent messages, and a service charges whatever it retains for the
   * call. Everything is released when the call closes, so use `fork` for memory that may outlive it.
   */
  readonly memory: Reservation
  /** Whether the caller has cancelled or the connection was lost. Later writes are discarded. */
  readonly cancelled: boolean
  /** Fails the call with the code of a `ServerError`, or with AXONIQ-0001 for any other error. No effect after `end` or `fail`. */
  fail(error: unknown): void
}

export interface UnaryCall extends ServerCall {
  reply(message: Buffer): void
  /** Registers a listener that runs once if the call is cancelled before the reply. */
  onCancel(listener: () => void): void
}

/** Uncompressed messages in one buffer, each with its prefix, as they travel in DATA frames ("gRPC over HTTP2", Length-Prefixed-Message). */
export interface MessageBatch {
  bytes: Buffer
  readonly count: number
}

export interface StreamCall extends ServerCall {
  /** Sends one message. Returns false if the send buffer is full. The message is still sent, but wait for `onDrain` before sending more. */
  write(message: Buffer): boolean
  /** Like a `write` of each message, but cheaper. Services call the function `writeBatch`, which works without this method too. */
  writeBatch?(batch: MessageBatch): boolean
  /** Bytes written but not yet sent, if known. For a forwarded call, this covers all calls on the same peer connection. */
  readonly unsentBytes?: number | undefined
  /** Completes the call with status OK. */
  end(): void
  /** Stops delivering messages until `resume`, so that HTTP/2 flow control applies backpressure to the caller. */
  pause(): void
  resume(): void
}

/**
 * Receives the events of a streaming call, in order. The inbound side ends with either `onHalfClose` or `onCancel`; `onCancel` can also
 * follow `onHalfClose` while the call is still open. Once the service has ended the call, the listener is not called again.
 */
export interface StreamListener {
  onMessage(message: Buffer): void
  /** Called when the caller has finished sending and the transport has ruled out a cancellation. */
  onHalfClose(): void
  onCancel(): void
  onDrain?(): void
  /**
   * Called instead of `onMessage` when an uncompressed message begins that exceeds the size limit. Without this method, the call fails with
   * `error`. With it, the call goes on, and the message is passed to the reader without being buffered.
   */
  onOversize?(error: Error): OversizeReader
  /** See `ContentHolder`. A listener needs this if it holds events or snapshots that it has not written to the call yet. */
  whileHolding?(): Iterable<void>
}

/** Receives a message that is too large to buffer. */
export interface OversizeReader {
  /** Delivers the next part of the message, as a view of the read buffer. */
  push(chunk: Buffer): void
  end(): void
}

interface MethodBase {
  /** The method path, as `/package.Service/Method`. */
  readonly path: string
  /** If set, the call's context is not checked. The contexts are named in the request, and the service must check `rights` for each. */
  readonly anyContext?: boolean
  /** Which node of the cluster serves the method. Defaults to the node that received the call. */
  readonly route?: CallRoute
  /** @deprecated The former name of `route`. */
  readonly place?: CallRoute
  /** The operation that the caller must be authorized for. The server refuses to start if a client-facing method has none. */
  readonly operation?: Operation
  /**
   * What the audit log records about a call, besides its caller, context and outcome. A function describes the request, `true` adds
   * nothing, and `false` marks a method that changes nothing. By default, calls are audited unless `operation` is a read or messaging.
   * In a bidirectional stream, the function gets each message, and returns undefined for one that needs no record.
   */
  readonly audit?: boolean | ((request: Buffer, context: string) => AuditDetails | undefined)
}

export interface UnaryMethod extends MethodBase {
  readonly kind: 'unary'
  /**
   * A second path, which only nodes use, for the requests that an older release would misread. Such a node lacks the path, and so refuses
   * them. `matches` may throw if the request is malformed.
   */
  readonly extension?: { readonly path: string; matches(request: Buffer): boolean }
  /** Serves a call. The handler must charge the request's memory for as long as it retains it, as `unaryMethod` does. */
  handle(request: Buffer, call: UnaryCall): void
}

/** A streaming method. A server-streaming call receives its request as the only message, followed by `onHalfClose`. */
export interface StreamMethod extends MethodBase {
  readonly kind: 'clientStream' | 'serverStream' | 'bidiStream'
  /** Extracts the context from the first message. A non-empty result overrides the headers, and is also used for authorization. */
  contextOf?(first: Buffer): string
  /** Returns the route for a call based on its first message. Takes precedence over `route`. */
  routeOf?(first: Buffer): CallRoute
  /** @deprecated The former name of `routeOf`. */
  placeOf?(first: Buffer): CallRoute
  /** Returns an error if a client stream has grown too large. A forwarding node also calls this while it buffers the stream. */
  refuseSize?(messages: number, bytes: number): ServerError | undefined
  /** Makes a client stream retryable when its outcome is unknown. Called when the client's call arrives. */
  repeatable?(call: ServerCall): IdempotentRetry
  /** Set if the service charges a server stream's request itself. Otherwise it is charged to the call, until the call closes. */
  readonly chargesRequest?: boolean
  /**
   * Whether the response stream is unbounded. Clients take OK to mean that nothing more will follow, and do not reopen the stream. So if
   * the service ends the call before the client has asked for that by half-closing, the client receives AXONIQ-1400 instead of OK.
   */
  readonly isEndless?: boolean
  /** Lets an endless stream end with OK at any time, where the protocol requires that. The service must still fail it on shutdown. */
  readonly mayComplete?: boolean
  /** Creates a tracker for the final responses of an unbounded stream. Called once per call, on the node that the client connected to. */
  finalAnswers?(): FinalResponseTracker
  open(call: StreamCall): StreamListener
}

/** Tracks the responses that a client must receive before its stream fails. They are sent even if the serving node is lost. */
export interface FinalResponseTracker {
  /** If set, `note` need not be called with responses that are longer than this. */
  readonly notedBytesMax?: number
  /** Observes each response that is sent to the client. */
  note(response: Buffer): void
  due(): Buffer[]
}

/** Describes how to retry a call that may already have been executed. The service must make the retry idempotent. */
export interface IdempotentRetry {
  /** Returns a message that is appended to the call to tell the service that this is a retry. */
  mark(): Buffer
  /** Returns whether an error from the retry proves that the first attempt failed too. Any other error leaves the outcome unknown. */
  provesFailure(error: unknown): boolean
}

export type GrpcMethod = UnaryMethod | StreamMethod

/** A gRPC service that a plugin contributes and the `grpc` plugin serves. */
export interface GrpcService {
  readonly methods: readonly GrpcMethod[]
  /**
   * Starts a graceful shutdown while clients are still connected. The service stops accepting new work and resolves once its in-flight work
   * has completed, or after `timeoutMs` at the latest.
   */
  leave?(timeoutMs: number): Promise<void>
  /** Ends the service's unbounded streams during shutdown, so that their clients reconnect to another node. */
  drain?(): void
}

export const GrpcService = extensionPoint<GrpcService>('wire/GrpcService@1')

/** The endpoint at which gRPC clients reach this node. */
export interface GrpcEndpoint {
  /** The bound port, even if port 0 was configured. 0 until the server has started. */
  readonly port: number
  /**
   * Returns how long each open connection has had neither a call in flight nor a message on a stream, by `ServerCall.peer`. Heartbeats do
   * not count, and nor does a silent stream that clients reopen by themselves.
   */
  idleTimesMs?(): ReadonlyMap<string, number>
}

export const GrpcEndpoint = token<GrpcEndpoint>('wire/GrpcEndpoint@1')
