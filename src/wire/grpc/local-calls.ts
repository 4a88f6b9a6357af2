import { token } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'

/** For whom a call is made. An `HttpRequest` fits. */
export interface LocalCaller {
  readonly context: string
  readonly rights: CallRights
  /** Address of the caller. */
  readonly from: string
  /** Cancels the call. Its answers then end without an error. */
  readonly signal: AbortSignal
}

/** Calls the gRPC methods of this node from inside, with the same rights, interceptors and forwarding as the call of a client. */
export interface LocalCalls {
  /**
   * Sends the encoded requests when the first answer is asked for, and half-closes unless the method is bidirectional. Yields the encoded
   * answers; the service is held back while they are not taken. Throws the error of the call. Leaving the loop cancels the call.
   */
  call(path: string, requests: readonly Buffer[], caller: LocalCaller): AsyncIterable<Buffer>
}

export const LocalCalls = token<LocalCalls>('wire/LocalCalls@1')
