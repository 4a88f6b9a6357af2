import { type MetaDataText, ServerError } from '../wire/index.js'

/** The work that a stopping node must still complete. */
export interface BegunWork {
  /** Returns true if a new message with this sender and metadata is needed to complete the work. */
  needs(clientId: string, metaData: () => MetaDataText): boolean
}

/** Verifies that this node serves the clients of a context. */
export interface ContextCheck {
  /** Throws if this node does not serve clients of the context. */
  check(context: string): void
}

/**
 * Admission control: decides whether this node accepts new streams and messages. The `check` methods throw AXONIQ-1400 if it does not. All
 * messaging components share one instance.
 */
export class Admission {
  #isLeaving = false
  #isClosed = false
  #begun: BegunWork | undefined

  constructor(private readonly contexts?: ContextCheck) {}

  /** Whether the node is about to stop and is moving its clients to other nodes. */
  get isLeaving(): boolean {
    return this.#isLeaving
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Starts rejecting new handler streams. Messages are still accepted until `close`, because handlers on other nodes can process them. */
  leave(begun: BegunWork): void {
    this.#isLeaving = true
    this.#begun = begun
  }

  /** Starts rejecting all new streams and messages, except the messages that `work` needs. */
  close(begun?: BegunWork): void {
    this.#isLeaving = true
    this.#isClosed = true
    this.#begun = begun
  }

  /** Checks whether a new handler stream is accepted. */
  check(context: string): void {
    this.contexts?.check(context)
    if (this.#isLeaving) throw nodeStops()
  }

  /**
   * Checks whether a new platform stream is accepted. A leaving node accepts the client and then redirects it, because another node may
   * have only just directed the client here.
   */
  checkClient(context: string): void {
    this.contexts?.check(context)
    if (this.#isClosed) throw nodeStops()
  }

  /** Checks whether a call is accepted before its first message has arrived. */
  checkCall(context: string): void {
    this.contexts?.check(context)
    if (this.#isClosed && this.#begun === undefined) throw nodeStops()
  }

  /** Checks whether a command, query or subscription query is accepted. */
  checkMessage(context: string, clientId: string, metaData: () => MetaDataText): void {
    this.contexts?.check(context)
    if (this.#isClosed && !this.isNeeded(clientId, metaData)) throw nodeStops()
  }

  /** Returns true if work that started before the shutdown needs this message. */
  isNeeded(clientId: string, metaData: () => MetaDataText): boolean {
    return this.#begun?.needs(clientId, metaData) === true
  }
}

/** Returns the error for calls to a stopping node. Its status, UNAVAILABLE, makes clients connect to another node. */
export function nodeStops(): ServerError {
  return new ServerError('AXONIQ-1400', 'This node is stopping. Connect to another node.')
}
