import { type MetaDataText, ServerError } from '../wire/index.js'
import type { ServedContexts } from './peers/served-contexts.js'

/** The work that a stopping node must still complete. */
export interface DrainPolicy {
  /** Returns true if a new message with this sender and metadata is needed to complete the work. */
  needs(clientId: string, metaData: () => MetaDataText): boolean
}

/**
 * Decides whether this node accepts new streams and messages. The `check` methods throw AXONIQ-1400 to reject a stream
 * or message. All messaging components share one instance.
 */
export class ShutdownGate {
  #isLeaving = false
  #isClosed = false
  #work: DrainPolicy | undefined

  constructor(private readonly contexts?: Pick<ServedContexts, 'check'>) {}

  /** Whether the node is about to stop and is moving its clients to other nodes. */
  get isLeaving(): boolean {
    return this.#isLeaving
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Starts rejecting new handler streams. Messages are still accepted until `close`, because handlers on other nodes can process them. */
  leave(work: DrainPolicy): void {
    this.#isLeaving = true
    this.#work = work
  }

  /** Starts rejecting all new streams and messages, except the messages that `work` needs. */
  close(work?: DrainPolicy): void {
    this.#isLeaving = true
    this.#isClosed = true
    this.#work = work
  }

  /** Checks whether a new handler stream is accepted. */
  checkHandlerStream(context: string): void {
    this.contexts?.check(context)
    if (this.#isLeaving) throw nodeStoppingError()
  }

  /**
   * Checks whether a new platform stream is accepted. A node that is about to stop still accepts the client and then redirects it, because
   * another node may have directed the client here a moment ago.
   */
  checkClient(context: string): void {
    this.contexts?.check(context)
    if (this.#isClosed) throw nodeStoppingError()
  }

  /** Checks whether a new call is accepted. This check runs before the call's first message arrives. */
  checkCall(context: string): void {
    this.contexts?.check(context)
    if (this.#isClosed && this.#work === undefined) throw nodeStoppingError()
  }

  /** Checks whether a command, query or subscription query is accepted. */
  checkMessage(context: string, clientId: string, metaData: () => MetaDataText): void {
    this.contexts?.check(context)
    if (this.#isClosed && !this.isNeeded(clientId, metaData)) throw nodeStoppingError()
  }

  /** Returns true if this message is needed to complete work that started before the shutdown. */
  isNeeded(clientId: string, metaData: () => MetaDataText): boolean {
    return this.#work?.needs(clientId, metaData) === true
  }
}

/** Returns the error for calls to a stopping node. Its status, UNAVAILABLE, makes clients connect to another node. */
export function nodeStoppingError(): ServerError {
  return new ServerError('AXONIQ-1400', 'This node is stopping. Connect to another node.')
}
