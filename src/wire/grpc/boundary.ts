import { token } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { Operation } from '../access/operation.js'
import type { ServerError } from '../server-error.js'
import type { CallPlace } from './context-places.js'

/**
 * The gRPC boundary: what a service sees of a call. Messages are the bytes of one protobuf message, without the five bytes of
 * gRPC framing. Nothing here depends on an HTTP/2 library.
 */
export interface CallMetadata {
  /** First value of an ASCII header; `name` in lower case. */
  get(name: string): string | undefined
}

export interface ServerCall {
  readonly path: string
  readonly metadata: CallMetadata
  /** The context of the call: header `axoniq-context`, else `context`, else `default`. It exists, unless the method is `anyContext`. */
  readonly context: string
  /** What the caller may do, also on the node to which its call was forwarded. Everything while access control is off. */
  readonly rights: CallRights
  /** Address of the caller, for logs. */
  readonly peer: string
  /** True once the caller cancelled or the transport broke. Nothing written afterwards arrives. */
  readonly cancelled: boolean
  /** Ends the call with an error: a `ServerError` by its code, anything else as AXONIQ-0001. No effect after `end` or `fail`. */
  fail(error: unknown): void
}

export interface UnaryCall extends ServerCall {
  reply(message: Buffer): void
  /** Runs once if the caller goes away before the reply. */
  onCancel(listener: () => void): void
}

export interface StreamCall extends ServerCall {
  /** Sends one message. False: the send buffer is full, so write no more until `onDrain`. This message is sent all the same. */
  write(message: Buffer): boolean
  /** Written bytes that are not sent yet: of this call, or of all calls that the same other node forwards. Undefined: unknown. */
  readonly unsentBytes?: number | undefined
  /** Counts bytes that the service keeps for this call towards the memory of its connection; negative: it keeps less. */
  occupy?(bytes: number): void
  /** Half-closes our side with status OK. */
  end(): void
  /** Stops taking messages from the caller, so that HTTP/2 flow control holds it back, until `resume`. */
  pause(): void
  resume(): void
}

/**
 * Receives what the caller does, in order. Exactly one of `onHalfClose` and `onCancel` ends the inbound side; `onCancel` may also
 * follow `onHalfClose` while the call is not ended. After we have ended the call, the listener is not called any more.
 */
export interface StreamListener {
  onMessage(message: Buffer): void
  /** The caller has finished sending, and the transport has checked that this is no cancellation. */
  onHalfClose(): void
  onCancel(): void
  onDrain?(): void
}

interface MethodBase {
  /** `/package.Service/Method` */
  readonly path: string
  /** True: the context of the call is not checked, because its messages name the contexts. Check the caller's `rights` in each. */
  readonly anyContext?: boolean
  /** Which node of the cluster serves it. Absent: the one that was called. */
  readonly place?: CallPlace
  /** The operation that the caller must be allowed to do. The server does not start if a method for clients has none. */
  readonly operation?: Operation
}

export interface UnaryMethod extends MethodBase {
  readonly kind: 'unary'
  handle(request: Buffer, call: UnaryCall): void
}

/** Server-streaming calls get their request as the first and only message, followed by `onHalfClose`. */
export interface StreamMethod extends MethodBase {
  readonly kind: 'clientStream' | 'serverStream' | 'bidiStream'
  /** For methods whose first message may name the context. Unless empty, it replaces that of the headers, also for the rights. */
  contextOf?(first: Buffer): string
  /** For methods whose first message decides the place. Takes precedence over `place`. */
  placeOf?(first: Buffer): CallPlace
  /** For client streams: the error if the stream is too large. Also asked by a node that collects the stream for another node. */
  refuseSize?(messages: number, bytes: number): ServerError | undefined
  /** For client streams that may be sent again when their outcome is unknown. Asked when the client's call arrives. */
  repeatable?(call: ServerCall): Repeatable
  /** For streams of answers that never end by themselves. They fail when another node should serve them, so that clients open them again. */
  readonly isEndless?: boolean
  /** For endless streams. Asked once for each call, by the node of the client. */
  finalAnswers?(): FinalAnswers
  open(call: StreamCall): StreamListener
}

/** What a client must be told before its stream fails, also when the node that has served it is gone. */
export interface FinalAnswers {
  /** Sees each answer that the client gets. */
  note(answer: Buffer): void
  due(): Buffer[]
}

/** How to repeat a call that may have been executed. Its service must make sure that it has its effect only once. */
export interface Repeatable {
  /** A message that is added to the call, and tells the service that it is a repeat. */
  mark(): Buffer
  /** True for an error of the repeat that holds for the first attempt too. After any other error the outcome stays unknown. */
  isVerdict(error: unknown): boolean
}

export type GrpcMethod = UnaryMethod | StreamMethod

/** A gRPC service, contributed by a plugin, served by the `grpc` plugin. */
export interface GrpcService {
  readonly methods: readonly GrpcMethod[]
  /**
   * Called before the server stops, while connected clients still send calls. The service takes no new work, and resolves when the
   * work in progress has ended, at the latest after `timeoutMs`.
   */
  leave?(timeoutMs: number): Promise<void>
  /** Called when the server stops. Ends streams that never end by themselves, so that their clients connect to another node. */
  drain?(): void
}

export const GrpcService = token<GrpcService>('wire/GrpcService@1')
