import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ENCODED_CALLER_BYTES_MAX, ServerError } from '../../wire/index.js'
import { beginFrame, FrameKind, type ParsedFrame } from '../frames/index.js'
import type { ServedMethods } from '../served-methods.js'
import { CallChannel, type CallChannelOptions, type FrameSink } from './call-channel.js'
import { writeFailure } from './call-failure.js'
import type { InboundCall, InboundCallHeader, InboundChannel } from './inbound-call.js'
import { InboundStreamCall } from './inbound-stream-call.js'
import { InboundUnaryCall } from './inbound-unary-call.js'

export interface InboundCallsOptions extends CallChannelOptions {
  readonly methods: ServedMethods
}

const ID_BYTES_MAX = 10
const PATH_BYTES_MAX = 1024
const CONTEXT_BYTES_MAX = 4096

/** Serves the calls that a peer makes on one connection. */
export class InboundCalls extends CallChannel<InboundCall> implements InboundChannel {
  readonly #methods: ServedMethods
  #lastId = 0

  constructor(link: FrameSink, options: InboundCallsOptions) {
    super(link, options, true)
    this.#methods = options.methods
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

  /** Logs an unexpected error from a service, which indicates a bug. */
  report(error: unknown, { path, context }: InboundCall): void {
    const { log, node } = this.options
    log.error({ err: error, path, context, node }, 'call from a peer failed unexpectedly')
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
    const method = this.#find(id, path, context)
    if (method === undefined) return
    const readRights = () => this.#methods.rightsOf(method, context, caller)
    const peer = this.options.node
    const memory = this.#methods.reserveFor(method, context, readRights, peer)
    const head: InboundCallHeader = { id, path, context, readRights, peer, memory }
    const call =
      method.kind === 'unary'
        ? new InboundUnaryCall(this, head, method)
        : new InboundStreamCall(this, head, method)
    this.calls.set(id, call)
    call.open()
  }

  /** Looks up the method. If the call is rejected, notifies the caller that it was not processed and returns undefined. */
  #find(id: number, path: string, context: string): GrpcMethod | undefined {
    try {
      const { callsMax } = this.limits
      if (this.calls.size >= callsMax)
        throw new ServerError(
          'AXONIQ-1900',
          `The limit of ${callsMax} concurrent calls from one node has been reached`
        )
      return this.#methods.find(path, context)
    } catch (error) {
      if (!(error instanceof ServerError)) throw error
      this.sendFailure(id, error, true)
      return undefined
    }
  }
}
