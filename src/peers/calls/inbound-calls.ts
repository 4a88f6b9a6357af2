import { type CallHost, MethodCounters, serveCall } from '../../wire/grpc/index.js'
import { ENCODED_CALLER_BYTES_MAX, ServerError } from '../../wire/index.js'
import { beginFrame, FrameKind, type ParsedFrame } from '../frames/index.js'
import type { AcceptedCall, ServedMethods } from '../served-methods.js'
import { CallChannel, type CallChannelOptions, type FrameSink } from './call-channel.js'
import { writeFailure } from './call-failure.js'
import { InboundCall } from './inbound-call.js'

export interface InboundCallsOptions extends CallChannelOptions {
  readonly methods: ServedMethods
}

const ID_BYTES_MAX = 10
const PATH_BYTES_MAX = 1024
const CONTEXT_BYTES_MAX = 4096
/** The metrics per method count a call only on the node that its client is connected to. */
const UNREPORTED = new MethodCounters()

/** Serves the calls that a peer makes on one connection. */
export class InboundCalls extends CallChannel<InboundCall> {
  readonly #methods: ServedMethods
  readonly #host: CallHost
  #lastId = 0

  constructor(link: FrameSink, options: InboundCallsOptions) {
    super(link, options, true)
    this.#methods = options.methods
    // The peer is trusted. If it calls on behalf of a client, it has authorized the call already.
    this.#host = { log: options.log, authorize() {} }
  }

  sendFailure(id: number, error: ServerError, isUnprocessed: boolean): void {
    this.counters.failed++
    writeFailure(this.batch, id, { error, isUnprocessed })
    this.schedule()
  }

  /** Encodes the goodbye frame that a node sends at shutdown, with the ID of the last call received. Do not call `onFrame` after it. */
  goodbye(): Buffer {
    const writer = beginFrame(FrameKind.goodbye, ID_BYTES_MAX)
    writer.varint(this.#lastId)
    return writer.finish()
  }

  protected override onOpen(id: number, { body }: ParsedFrame): void {
    const path = body.text(PATH_BYTES_MAX, 'a path')
    const context = body.text(CONTEXT_BYTES_MAX, 'a context')
    const caller = body.text(ENCODED_CALLER_BYTES_MAX, 'a caller') || undefined
    if (this.calls.has(id)) body.fail(`call ${id} is already open`)
    const { waitingBytesMax, messageBytesMax } = this.limits
    // Queued responses are bounded and stay below this limit. Rejections are not bounded, so they exceed it if the peer stops reading.
    if (this.waitingBytes > 2 * waitingBytesMax + messageBytesMax)
      body.fail('the caller is not reading its responses')
    this.#lastId = Math.max(this.#lastId, id)
    this.counters.calls++
    let accepted: AcceptedCall
    try {
      accepted = this.#accept(path, context, caller)
    } catch (error) {
      if (error instanceof SyntaxError) body.fail('the caller is not valid JSON')
      if (!(error instanceof ServerError)) throw error
      this.sendFailure(id, error, true)
      return
    }
    const call = new InboundCall(this, id, accepted)
    this.calls.set(id, call)
    serveCall(call, { method: accepted.method, counters: UNREPORTED }, this.#host)
  }

  #accept(path: string, context: string, caller: string | undefined): AcceptedCall {
    const { callsMax } = this.limits
    if (this.calls.size < callsMax) return this.#methods.accept(this.options.node, path, context, caller)
    throw new ServerError(
      'AXONIQ-1900',
      `The limit of ${callsMax} concurrent calls from one node has been reached`
    )
  }
}
