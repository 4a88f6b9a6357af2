import type { Logger, Timer } from '../../../src/kernel/index.js'
import {
  decodeWelcome,
  FrameKind,
  type Lane,
  type ParsedFrame,
  type Welcome
} from '../../../src/peers/index.js'
import type { LocalIdentity } from './handshake.js'
import {
  type ConnectionOptions,
  type DisconnectKind,
  PeerConnection,
  type TargetAddress
} from './peer-connection.js'

/** Connection options shared by the Raft transport and by peer calls. They apply to all peers. */
export interface OutboundOptions extends ConnectionOptions {
  readonly identity: LocalIdentity
  /** Resolves a node's address. Called for every connection attempt. */
  readonly addressOf: (node: string) => TargetAddress | undefined
  readonly log: Logger
  /** Maximum backoff between connection attempts. */
  readonly retryMsMax: number
  /** Called when `isConnected` may have changed for the node. */
  readonly onChange: (node: string) => void
}

export interface ReconnectOptions extends ConnectionOptions {
  readonly identity: LocalIdentity
  readonly lane: Lane
  /** Name of the node being called, or empty for whichever node listens at the address. */
  readonly target: string
  /** Resolves the address before each attempt. Returns undefined if the node is unknown. */
  readonly address: () => TargetAddress | undefined
  /** Maximum backoff between attempts. If undefined, a lost connection is re-established only by calling `connect`. */
  readonly retryMsMax: number | undefined
}

export interface ReconnectEvents {
  onAttempt?(): void
  onOpen(welcome: Welcome): void
  onFrame(frame: ParsedFrame): void
  /** Called when the connection is writable again after a write returned false. */
  onDrain(): void
  /** Called when the connection was lost or could not be established, with an explanation if one is available. */
  onLost(kind: DisconnectKind, reason: string | undefined): void
}

export type ConnectionState = 'idle' | 'connecting' | 'open' | 'waiting' | 'closed'

const RETRY_MS_MIN = 20
/** A connection counts as flapping if it is lost this soon after opening. Flapping increases the backoff. */
const STABLE_MS = 10_000
const CLOSE_GRACE_MS = 200

/** Maintains one lane's connection to a peer, and reconnects with exponential backoff. */
export class ReconnectingConnection {
  readonly stats = { connects: 0, losses: 0 }
  #state: ConnectionState = 'idle'
  #connection: PeerConnection | undefined
  #dialled: string | undefined
  #retry: Timer | undefined
  #failures = 0
  #openedMs = 0
  /** Number of consecutive connections that were lost soon after being established. */
  #flaps = 0

  constructor(
    private readonly options: ReconnectOptions,
    private readonly events: ReconnectEvents
  ) {}

  get state(): ConnectionState {
    return this.#state
  }

  /** The address of the connection that was lost last. See `PeerConnection.dialled`. */
  get dialled(): string | undefined {
    return this.#dialled
  }

  /** Bytes written but not yet accepted by the operating system. */
  get unsentBytes(): number {
    return this.#connection?.frames.unsentBytes ?? 0
  }

  /** Sends a frame on the open connection. Returns false on backpressure: the frame is still sent, but wait for `onDrain`. */
  write(frame: Buffer): boolean {
    return this.#connection?.frames.write(frame) ?? true
  }

  /** Sends frames that already have their length prefixes, in one system call. */
  writeAll(buffers: readonly Buffer[]): boolean {
    return this.#connection?.frames.writeAll(buffers) ?? true
  }

  /** Starts connecting, unless a connection exists or a retry is already scheduled. */
  connect(): void {
    if (this.#state === 'idle') this.#attempt()
  }

  /** Retries immediately because the peer is known to be alive, unless the connection is flapping. */
  wake(): void {
    // An attempt that is under way may still fail, and must not be followed by a long pause.
    this.#failures = 0
    if (this.#state !== 'waiting' || this.#flaps > 1) return
    this.#retry?.cancel()
    this.#attempt()
  }

  close(): void {
    this.#state = 'closed'
    this.#retry?.cancel()
    this.#connection?.close(CLOSE_GRACE_MS)
  }

  #attempt(): void {
    const { options } = this
    const { lane, target, identity } = options
    const address = options.address()
    if (address === undefined) {
      this.#state = 'idle'
      this.events.onLost('unreachable', `${target} has no known address`)
      return
    }
    this.#state = 'connecting'
    const connection = new PeerConnection(address, options, {
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => this.events.onDrain(),
      onLost: (kind, reason) => this.#onLost(kind, reason)
    })
    this.#connection = connection
    connection.startHandshake(identity, { lane, target, targetIncarnation: address.incarnation })
    this.events.onAttempt?.()
  }

  #onFrame(frame: ParsedFrame): void {
    if (frame.kind !== FrameKind.welcome) {
      this.events.onFrame(frame)
      return
    }
    if (this.#state !== 'connecting') return
    this.#state = 'open'
    this.#failures = 0
    this.#openedMs = this.options.clock.monotonicMs()
    this.stats.connects++
    this.events.onOpen(decodeWelcome(frame.body))
  }

  #onLost(kind: DisconnectKind, reason: string | undefined): void {
    this.#dialled = this.#connection?.dialled
    this.#connection = undefined
    if (this.#state === 'closed') return
    const wasOpen = this.#state === 'open'
    if (wasOpen) this.stats.losses++
    const { retryMsMax, clock } = this.options
    this.#state = retryMsMax === undefined ? 'idle' : 'waiting'
    this.events.onLost(kind, reason)
    if (retryMsMax === undefined || this.#state !== 'waiting') return
    const pauseMs = wasOpen ? this.#reconnectDelayMs() : this.#backoffMs()
    this.#retry = clock.after(Math.min(pauseMs, retryMsMax), () => this.#attempt())
  }

  #backoffMs(): number {
    this.#flaps = 0
    return RETRY_MS_MIN * 2 ** Math.min(this.#failures++, 10)
  }

  /** Returns the delay before reconnecting a lost connection. The first retry is immediate, to learn whether the peer is still running. */
  #reconnectDelayMs(): number {
    if (this.options.clock.monotonicMs() - this.#openedMs >= STABLE_MS) this.#flaps = 0
    const before = this.#flaps++
    return before === 0 ? 0 : RETRY_MS_MIN * 2 ** Math.min(before - 1, 10)
  }
}
