import type { TransportReceiver } from '../../../src/consensus/index.js'
import type { Hello, OpenedFrame } from '../../../src/peers/index.js'
import { PieceStream } from '../raft/piece-stream.js'
import type { GreetedSocket } from './greeted-socket.js'
import type { InboundStream } from './inbound-stream.js'

/** A state transfer initiated by a peer. */
export class InboundTransfer implements InboundStream {
  readonly #pieces = new PieceStream(() => {})

  constructor(
    socket: GreetedSocket,
    private readonly hello: Hello,
    receiver: TransportReceiver | undefined
  ) {
    this.#pieces.attach(socket)
    this.#pieces.onDrain()
    // The header is a view of the first frame, so it is copied in case the receiver retains it.
    if (receiver === undefined)
      this.#pieces.abort(new Error('Raft is not running on this node, which is starting or stopping'))
    else receiver.streamOpened(hello.node, Buffer.from(hello.header), this.#pieces)
  }

  onFrame(frame: OpenedFrame): void {
    this.#pieces.onFrame(frame)
  }

  onDrain(): void {
    this.#pieces.onDrain()
  }

  onEnd(): void {
    this.#pieces.onBroken(new Error(`The state transfer stream from node ${this.hello.node} was interrupted`))
  }
}
