import type { GroupMessage, PeerStream, Transport, TransportReceiver } from '../../../src/consensus/index.js'
import type { OutboundOptions } from '../sockets/reconnecting-connection.js'
import { RaftPeer } from './raft-peer.js'
import { TransferOpener } from './transfer-stream.js'

export interface PeerTransportOptions extends OutboundOptions {
  /** Maximum bytes queued for one peer. Beyond that, appends are dropped and Raft is notified. */
  readonly queueBytesMax: number
  /** Answers `Transport.reaches`. It also considers the call connections, which notice a silent peer sooner. */
  readonly reaches: (node: string) => boolean
}

type PeerStats = ReturnType<typeof statsOf>

/** The Raft transport. It keeps two connections to each peer, and opens an additional connection for each state transfer. */
export class PeerTransport implements Transport {
  readonly #peers = new Map<string, RaftPeer>()
  readonly #openers = new Map<string, TransferOpener>()
  #receiver: TransportReceiver | undefined
  #isClosed = false

  constructor(private readonly options: PeerTransportOptions) {}

  /** The receiver of inbound Raft messages. Undefined before `receive` and after `close`. */
  get receiver(): TransportReceiver | undefined {
    return this.#receiver
  }

  get nodes(): Iterable<string> {
    return this.#peers.keys()
  }

  /** Statistics for every peer that something has been sent to. */
  get peers(): readonly PeerStats[] {
    return [...this.#peers].map(([node, peer]) => statsOf(node, peer))
  }

  /** Returns whether the node is connected, or undefined if nothing has been sent to it yet. */
  isConnected(node: string): boolean | undefined {
    return this.#peers.get(node)?.isConnected
  }

  reaches(node: string): boolean {
    return this.options.reaches(node)
  }

  receive(receiver: TransportReceiver): void {
    this.#receiver = receiver
  }

  /** Connects to a node ahead of the first message. */
  connect(node: string): void {
    if (!this.#isClosed) this.#peerOf(node).send([])
  }

  /** Skips any reconnection backoff. Called when the peer has contacted this node and is therefore alive. */
  wake(node: string): void {
    this.#peers.get(node)?.wake()
  }

  /** See `RaftPeer.inboundClosed`. */
  inboundClosed(node: string): void {
    this.#peers.get(node)?.inboundClosed()
  }

  send(node: string, messages: readonly GroupMessage[]): void {
    if (this.#isClosed || messages.length === 0) return
    this.#peerOf(node).send(messages)
  }

  openStream(node: string, header: Buffer): PeerStream {
    const opener = this.#openers.getOrInsertComputed(node, () => new TransferOpener(this.#outbound(node)))
    return opener.open(header)
  }

  /** Closes the connections to a node that has left the cluster. */
  forget(node: string): void {
    this.#peers.get(node)?.close()
    this.#peers.delete(node)
    this.#openers.get(node)?.close()
    this.#openers.delete(node)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#receiver = undefined
    for (const node of [...this.#peers.keys(), ...this.#openers.keys()]) this.forget(node)
  }

  #peerOf(node: string): RaftPeer {
    let peer = this.#peers.get(node)
    if (peer === undefined) {
      const onChange = () => this.options.onChange(node)
      peer = new RaftPeer({ ...this.#outbound(node), onChange, receiver: () => this.#receiver })
      this.#peers.set(node, peer)
    }
    return peer
  }

  #outbound(target: string) {
    return { ...this.options, target, address: () => this.options.addressOf(target) }
  }
}

function statsOf(node: string, { control, bulk, dropped, isConnected }: RaftPeer) {
  const sum = (field: 'frames' | 'messages') => control.stats[field] + bulk.stats[field]
  const ends = (field: 'connects' | 'losses') =>
    control.connection.stats[field] + bulk.connection.stats[field]
  return {
    node,
    connected: isConnected,
    queuedBytes: control.queuedBytes + bulk.queuedBytes,
    dropped,
    frames: sum('frames'),
    messages: sum('messages'),
    connects: ends('connects'),
    losses: ends('losses')
  }
}
