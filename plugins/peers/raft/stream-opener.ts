import type { PeerStream } from '../../../src/consensus/index.js'
import { FrameKind, Lane } from '../../../src/peers/index.js'
import { greetingOf, type Identity } from '../sockets/identity.js'
import { type ConnectionOptions, PeerConnection, type TargetAddress } from '../sockets/peer-connection.js'
import { PieceStream } from './piece-stream.js'

const STREAMS_MAX = 16

export interface OpenerOptions extends ConnectionOptions {
  readonly identity: Identity
  readonly target: string
  readonly address: () => TargetAddress | undefined
}

/** Opens state transfers to one peer, each on a dedicated connection. */
export class StreamOpener {
  readonly #streams = new Set<PieceStream>()

  constructor(private readonly options: OpenerOptions) {}

  get openStreams(): number {
    return this.#streams.size
  }

  open(header: Buffer): PeerStream {
    const { target, address } = this.options
    const pieces = new PieceStream(() => this.#streams.delete(pieces))
    const place = address()
    if (place === undefined) pieces.onBroken(new Error(`Node ${target} has no known address`))
    else if (this.#streams.size >= STREAMS_MAX)
      pieces.onBroken(new Error(`Too many state transfers to node ${target} are in progress`))
    else {
      this.#streams.add(pieces)
      const connection = this.#connect(place, pieces)
      const { identity } = this.options
      const targetIncarnation = place.incarnation
      const hello = greetingOf(identity, { lane: Lane.snapshot, target, targetIncarnation, header })
      connection.greet(hello, identity.tokens)
    }
    return pieces
  }

  close(): void {
    for (const stream of [...this.#streams]) stream.abort(new Error('this node is shutting down'))
  }

  #connect(address: TargetAddress, pieces: PieceStream): PeerConnection {
    const { target } = this.options
    const connection = new PeerConnection(address, this.options, {
      onFrame: frame => {
        if (frame.kind === FrameKind.welcome) pieces.onDrain()
        else if (frame.kind === FrameKind.gone)
          pieces.onBroken(new Error(`Node ${target} is no longer at its address, or has restarted`))
        else pieces.onFrame(frame)
      },
      onDrain: () => pieces.onDrain(),
      onLost: (kind, reason) =>
        pieces.onBroken(new Error(`The connection to node ${target} was lost (${reason ?? kind})`))
    })
    pieces.attach(connection)
    return connection
  }
}
