import type { PeerStream } from '../../../src/consensus/index.js'
import { FrameKind, Lane } from '../../../src/peers/index.js'
import { PeerConnection, type TargetAddress } from '../sockets/peer-connection.js'
import type { ReconnectOptions } from '../sockets/reconnecting-connection.js'
import { TransferStream } from './transfer-stream.js'

const STREAMS_MAX = 16

type TransferOpenerOptions = Omit<ReconnectOptions, 'lane' | 'retryMsMax'>

/** Opens state transfers to one peer, each on a dedicated connection. */
export class TransferOpener {
  readonly #streams = new Set<TransferStream>()

  constructor(private readonly options: TransferOpenerOptions) {}

  open(header: Buffer): PeerStream {
    const { identity, target, address } = this.options
    const stream = new TransferStream(() => this.#streams.delete(stream))
    const resolved = address()
    if (resolved === undefined) stream.abort(new Error(`Node ${target} has no known address`))
    else if (this.#streams.size >= STREAMS_MAX)
      stream.abort(new Error(`Too many state transfers to node ${target} are in progress`))
    else {
      this.#streams.add(stream)
      const destination = { lane: Lane.snapshot, target, targetIncarnation: resolved.incarnation, header }
      this.#connect(resolved, stream).startHandshake(identity, destination)
    }
    return stream
  }

  close(): void {
    for (const stream of [...this.#streams]) stream.abort(new Error('this node is shutting down'))
  }

  #connect(address: TargetAddress, stream: TransferStream): PeerConnection {
    const { target } = this.options
    const connection = new PeerConnection(address, this.options, {
      onFrame: frame => {
        if (frame.kind === FrameKind.welcome) stream.onDrain()
        else if (frame.kind === FrameKind.gone)
          stream.abort(new Error(`Node ${target} is no longer at its address, or has restarted`))
        else stream.onFrame(frame)
      },
      onDrain: () => stream.onDrain(),
      onLost: (kind, reason) =>
        stream.abort(new Error(`The connection to node ${target} was lost (${reason ?? kind})`))
    })
    stream.attach(connection.frames, () => connection.frames.destroy())
    return connection
  }
}
