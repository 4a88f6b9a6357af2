import type { PeerStream } from '../../../src/consensus/index.js'
import { FrameKind, Lane } from '../../../src/peers/index.js'
import { createHello, type LocalIdentity } from '../sockets/identity.js'
import { type ConnectionOptions, PeerConnection, type TargetAddress } from '../sockets/peer-connection.js'
import { TransferStream } from './transfer-stream.js'

const STREAMS_MAX = 16

export interface TransferOpenerOptions extends ConnectionOptions {
  readonly identity: LocalIdentity
  readonly target: string
  readonly address: () => TargetAddress | undefined
}

/** Opens state transfers to one peer, each on a dedicated connection. */
export class TransferOpener {
  readonly #streams = new Set<TransferStream>()

  constructor(private readonly options: TransferOpenerOptions) {}

  get openStreams(): number {
    return this.#streams.size
  }

  open(header: Buffer): PeerStream {
    const { target, address } = this.options
    const stream = new TransferStream(() => this.#streams.delete(stream))
    const resolved = address()
    if (resolved === undefined) stream.onBroken(new Error(`Node ${target} has no known address`))
    else if (this.#streams.size >= STREAMS_MAX)
      stream.onBroken(new Error(`Too many state transfers to node ${target} are in progress`))
    else {
      this.#streams.add(stream)
      const connection = this.#connect(resolved, stream)
      const { identity } = this.options
      const targetIncarnation = resolved.incarnation
      const hello = createHello(identity, { lane: Lane.snapshot, target, targetIncarnation, header })
      connection.startHandshake(hello, identity.tokens)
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
          stream.onBroken(new Error(`Node ${target} is no longer at its address, or has restarted`))
        else stream.onFrame(frame)
      },
      onDrain: () => stream.onDrain(),
      onLost: (kind, reason) =>
        stream.onBroken(new Error(`The connection to node ${target} was lost (${reason ?? kind})`))
    })
    stream.attach(connection)
    return connection
  }
}
