import type { TransportReceiver } from '../../../src/consensus/index.js'
import type { Hello, OpenedFrame } from '../../../src/peers/index.js'
import { TransferStream } from '../raft/transfer-stream.js'
import type { InboundConnection, LaneHandler } from './inbound-connection.js'

/** A state transfer initiated by a peer. */
export class InboundTransfer implements LaneHandler {
  readonly #stream = new TransferStream(() => {})

  constructor(
    socket: InboundConnection,
    private readonly hello: Hello,
    receiver: TransportReceiver | undefined
  ) {
    this.#stream.attach(socket)
    this.#stream.onDrain()
    // The header is a view of the first frame, so it is copied in case the receiver retains it.
    if (receiver === undefined)
      this.#stream.abort(new Error('Raft is not running on this node, which is starting or stopping'))
    else receiver.streamOpened(hello.node, Buffer.from(hello.header), this.#stream)
  }

  onFrame(frame: OpenedFrame): void {
    this.#stream.onFrame(frame)
  }

  onDrain(): void {
    this.#stream.onDrain()
  }

  onEnd(): void {
    this.#stream.onBroken(new Error(`The state transfer stream from node ${this.hello.node} was interrupted`))
  }
}
