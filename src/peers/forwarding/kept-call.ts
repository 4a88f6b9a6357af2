import type { ServerCall } from '../../wire/grpc/index.js'
import { encodeCaller, ServerError } from '../../wire/index.js'
import type { OutgoingCall } from '../node-calls.js'
import { CallView } from './call-view.js'
import type { ForwardingContext } from './forwarding.js'
import {
  hasWaited,
  isBroken,
  isUndone,
  isUndoneThere,
  isUnknown,
  noNode,
  outcomeUnknown
} from './forwarding-errors.js'
import type { NodeSearch } from './node-search.js'

/** Larger calls use the data lane, so that they do not delay small messages. */
const SMALL_BYTES = 64 * 1024

/**
 * A call with a single response. Its messages are retained until the response arrives, so that they can be sent to the next leader if the
 * previous one is known not to have executed them. If the call is served locally, the service receives this object in place of the client's
 * call.
 */
export abstract class KeptCall<Call extends ServerCall> extends CallView<Call> {
  #remote: OutgoingCall | undefined
  #keptBytes = 0
  #isOver = false

  constructor(
    call: Call,
    protected readonly search: NodeSearch,
    private readonly forwarding: ForwardingContext
  ) {
    super(call)
  }

  protected get isOver(): boolean {
    return this.#isOver
  }

  protected abstract readonly messages: readonly Buffer[]
  /** Passes the complete call to the local service. */
  protected abstract serve(): void
  protected abstract answer(message: Buffer): void

  /** Called when the outcome is unknown. Returns whether the call can be retried anyway. */
  protected prepareRepeat(_unknown: unknown): boolean {
    return false
  }

  /** Handles a rejection or failure from the local service. */
  fail(error: unknown): void {
    if (isUndone(error)) this.#refused(this.forwarding.places.node, error)
    else this.#repeatOrFinish(this.forwarding.places.node, error)
  }

  /** Sends the complete call to the node that currently serves it. */
  protected deliver(): void {
    const { node } = this.search
    if (node === undefined) this.#lookAgain(undefined, noNode(this.context, this.search.place))
    else if (node === this.forwarding.places.node) this.#serve()
    else this.#send(node)
  }

  /** Charges messages to the retry buffer. If it is full, fails the call and returns false. */
  protected keep(messages: readonly Buffer[]): boolean {
    const taken = this.forwarding.kept.take(this.peer, messages)
    if (typeof taken === 'number') this.#keptBytes += taken
    else this.finish(taken)
    return typeof taken === 'number'
  }

  protected finish(error: unknown): void {
    if (this.#isOver) return
    this.release()
    this.call.fail(error)
  }

  /** Releases the call's resources. Call it when the call has ended or was cancelled. */
  protected release(): void {
    this.#isOver = true
    this.#remote?.cancel()
    this.#remote = undefined
    this.forwarding.kept.give(this.peer, this.#keptBytes)
    this.#keptBytes = 0
  }

  #serve(): void {
    try {
      this.serve()
    } catch (error) {
      this.fail(error)
    }
  }

  #send(node: string): void {
    if (!this.#isKept()) return
    const { calls, counts } = this.forwarding
    const { path, context, messages } = this
    const lane = this.#keptBytes > SMALL_BYTES ? 'data' : 'messages'
    let written = 0
    const isCurrent = () => this.#remote === remote
    const write = () => {
      while (written < messages.length) if (!remote.write(messages[written++]!)) return
      if (isCurrent()) remote.end()
    }
    const remote = calls.open(
      node,
      { path, context, lane, caller: encodeCaller(this) },
      {
        onMessage: answer => {
          if (isCurrent()) this.#answered(answer)
        },
        onEnd: () => {
          if (isCurrent()) this.#answered(undefined)
        },
        onFail: (error, isCertain) => {
          if (isCurrent()) this.#failed(node, error, isCertain)
        },
        onDrain: write
      }
    )
    counts.sent++
    this.#remote = remote
    write()
  }

  #answered(answer: Buffer | undefined): void {
    this.#remote = undefined
    if (answer === undefined) {
      this.finish(
        new ServerError(
          'AXONIQ-0001',
          `${this.path} ended without a response on the node that it was forwarded to`
        )
      )
      return
    }
    this.release()
    this.answer(answer)
  }

  #failed(node: string, error: ServerError, isCertain: boolean): void {
    this.#remote = undefined
    // Calls that any replica can serve are read-only, so they are safe to retry.
    const isHarmless = isBroken(error) && this.search.place === 'store'
    if (isHarmless || isUndoneThere(error, isCertain)) this.#refused(node, error)
    else this.#repeatOrFinish(node, isBroken(error) ? outcomeUnknown(node, error) : error)
  }

  #repeatOrFinish(node: string, error: unknown): void {
    if (isUnknown(error) && this.prepareRepeat(error)) this.#lookAgain(node, error)
    else this.finish(error)
  }

  /** Handles a failure after which the call is known not to have been executed, so that the next leader can execute it. */
  #refused(node: string, error: unknown): void {
    if (hasWaited(error) && !this.search.isBeyond(node)) this.finish(error)
    else this.#lookAgain(node, error)
  }

  /** Charges the whole call to the retry buffer, unless its messages were charged as they arrived. Returns false if it is full. */
  #isKept(): boolean {
    return this.#keptBytes > 0 || this.keep(this.messages)
  }

  #lookAgain(refusedBy: string | undefined, reason: unknown): void {
    if (this.#isOver || !this.#isKept()) return
    const isLooking = this.search.lookAgain(refusedBy, () => {
      if (!this.#isOver) this.deliver()
    })
    // The search timed out. If it started with a lost connection, report that no node is available.
    if (!isLooking) this.finish(isBroken(reason) ? noNode(this.context, this.search.place) : reason)
  }
}
